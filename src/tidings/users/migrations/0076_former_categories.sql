-- The opt-outs of a list's members name this category, even while the list has none or a required one.
alter table audiences add column last_optional_category text;
-- Each former category, with the time when the list left it. Links in earlier emails name these categories.
alter table audiences add column former_categories jsonb;
