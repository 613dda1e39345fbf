-- The column `channels` lists the channels that have content. `provided` is empty for all earlier versions, so that
-- their variables keep their meaning.
alter table versions
    add chosen_channels jsonb not null default '[]', add fallback jsonb, add provided jsonb not null default '[]';
alter table drafts
    add chosen_channels jsonb not null default '[]', add fallback jsonb, add provided jsonb not null default '[]';
