default_locale: en
category: product-comments
channels: [inbox]
fallback: {channel: email, after_seconds: 10}
sample: {product: teapot, text: It pours well.}
