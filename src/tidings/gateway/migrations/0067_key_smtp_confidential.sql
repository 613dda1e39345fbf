-- Whether all emails that a key sends over SMTP are confidential.
alter table api_keys add column smtp_confidential boolean not null default false;
