"""The languages of the bell and the recipients' pages."""

LANGUAGES = ("ar", "de", "en", "es", "fr", "it", "ja", "ko", "nl", "pl", "pt", "ru", "tr", "uk", "zh")
SIMPLIFIED_CHINESE = ("zh", "zh-CN", "zh-SG", "zh-Hans", "zh-Hans-HK")
TRADITIONAL_CHINESE = ("zh-TW", "zh-HK", "zh-MO", "zh-Hant", "zh-Hant-CN", "zh-tw")
