default_locale: en
category: product-comments
sample:
  count: 2
  events:
    - {actor: {name: Bo}, variables: {product: teapot, text: It pours well.}}
    - {actor: {name: Cy}, variables: {product: teapot, text: The lid is loose.}}
