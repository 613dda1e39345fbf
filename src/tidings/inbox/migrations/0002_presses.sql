-- The buttons that people have pressed. They are deleted with their message.
create table presses (
    user_id uuid not null,
    item_id uuid not null,
    action text not null,
    primary key (user_id, item_id, action),
    foreign key (user_id, item_id) references items (user_id, id) on delete cascade
);
