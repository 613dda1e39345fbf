default_locale: en
category: general
schema:
  type: object
  required: [count, actor_count, events]
  properties:
    count: {type: integer, minimum: 1}
    actor_count: {type: integer, minimum: 0}
    events:
      type: array
      description: The digest shows `title`, `text` and `url` from the variables of each event, if it has them
sample:
  count: 5
  actor_count: 3
  actors: [{name: Dana}, {name: Cy}, {name: Bo}]
  events:
    - actor: {name: Bo}
      variables:
        title: Export fails for large tables
        text: I can reproduce it with 200,000 rows.
        url: https://example.com/issues/17#comment-3
    - actor: {name: Cy}
      variables:
        title: Export fails for large tables
        text: The fix is ready for review.
        url: https://example.com/issues/17#comment-4
    - actor: {name: Dana}
      variables:
        title: New start page
        text: Could we make the picture smaller?
        url: https://example.com/issues/21#comment-1
