alter table default_brand add reply_to text;
