-- The opt-outs of a list's members name this category, even while the list has none or a required one.
alter table audiences add column last_optional_category text;
