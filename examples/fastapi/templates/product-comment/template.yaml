default_locale: en
category: product-comments
channels: [inbox]
fallback: {channel: email, after_seconds: 10, unless: reached}
sample: {product: teapot, text: It pours well.}
