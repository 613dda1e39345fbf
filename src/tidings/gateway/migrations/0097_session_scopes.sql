-- The scopes that the OpenID provider gives a colleague besides their role.
alter table sessions add scopes text[] not null default '{}';
