default_locale: en
category: security
expires_after: {minutes: valid_minutes}
schema:
  type: object
  required: [code, valid_minutes]
  properties:
    code: {type: string, pattern: '^[0-9A-Za-z-]{4,12}$', writeOnly: true}
    valid_minutes: {type: integer, minimum: 1}
sample:
  code: '482916'
  valid_minutes: 10
