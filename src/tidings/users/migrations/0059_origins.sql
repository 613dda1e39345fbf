-- The category to which the members of a list subscribe.
alter table audiences add category text;

-- How a user came to be stored: `test_send`, `send` or `stored` (origins.py). Earlier releases leave it null.
alter table users add origin text;
