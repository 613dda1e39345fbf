-- The category to which the members of a list subscribe.
alter table audiences add category text;

-- How a user came to be stored: `test_send`, `send` or `stored` (origins.py). Earlier releases leave it null.
alter table users add origin text;

-- The wider opt-out that this one remains of after a subscription: '' for the channel, or a sender's key.
alter table opt_outs add narrowed_from text;
