-- The schema `broker` of a new installation: tables with their indexes and triggers, then functions.
-- Partitions are left out. This file is only for reading. `make reference` writes it from schema.py.


CREATE TABLE installation (
    owner text NOT NULL,
    id text NOT NULL,
    CONSTRAINT installation_pkey PRIMARY KEY (owner)
);


CREATE TABLE message (
    seq bigint NOT NULL,
    queue text NOT NULL,
    id text NOT NULL,
    body bytea NOT NULL,
    headers json NOT NULL,
    attempt integer DEFAULT 1 NOT NULL,
    hand_outs integer DEFAULT 0 NOT NULL,
    available_at timestamptz DEFAULT now() NOT NULL,
    owner bigint,
    leased_until timestamptz,
    CONSTRAINT message_pkey PRIMARY KEY (seq)
)
WITH (fillfactor='80', autovacuum_vacuum_scale_factor='0.02', autovacuum_vacuum_threshold='1000');
COMMENT ON COLUMN message.hand_outs IS 'since it was last settled';
COMMENT ON COLUMN message.owner IS 'advisory lock that the consumer holds while it lives';
ALTER TABLE message ALTER COLUMN seq ADD GENERATED ALWAYS AS IDENTITY;
CREATE INDEX message_leased ON message (queue) WHERE (owner IS NOT NULL);
CREATE INDEX message_waiting ON message (queue, available_at, seq) WHERE (owner IS NULL);
