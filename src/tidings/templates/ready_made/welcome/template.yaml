default_locale: en
category: general
schema:
  type: object
  required: [name, link]
  properties:
    name: {type: string}
    link: {type: string, minLength: 1}
sample:
  name: Ada
  link: https://example.com/start
