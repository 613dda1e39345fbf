"""Date patterns with another meaning than their author expects."""

import pytest
from babel import Locale

from tidings.rendering.lint.date_patterns import fix_date_patterns, mistaken_patterns


@pytest.mark.parametrize(
    ("pattern", "meant"),
    [
        ("dd.MM.YYYY", "dd.MM.yyyy"),
        ("DD/MM/YY", "dd/MM/yy"),
        ("dd.mm.yyyy HH:mm", "dd.MM.yyyy HH:mm"),
        ("yyyy-MM-dd hh:mm", "yyyy-MM-dd HH:mm"),
        ("HH:MM:SS", "HH:mm:ss"),
        ("h:mm A", "h:mm a"),
        ("dddd, MMMM Do YYYY", "EEEE, MMMM d yyyy"),
        ("d de MMMM de y", "d 'de' MMMM 'de' y"),
        ("HH:mm Uhr", "HH:mm 'Uhr'"),
        ("%d.%m.%Y, %H:%M", "dd.MM.y, HH:mm"),
    ],
)
def test_patterns_of_other_libraries(pattern: str, meant: str) -> None:
    """Letters with another meaning are named, with the right replacement."""
    source = f"{{% if a %}}{{{{ a|upper }}}}{{{{ b|datetime( '{pattern}', zone) }}}}{{% endif %}}"
    (found,) = mistaken_patterns(source)
    assert (found.pattern, found.instead) == (pattern, meant)
    quote = '"' if "'" in meant else "'"
    assert fix_date_patterns(source) == source.replace(f"'{pattern}'", f"{quote}{meant}{quote}")
    assert list(mistaken_patterns(fix_date_patterns(source))) == []


def test_correct_patterns() -> None:
    """Unicode's patterns for languages are accepted, as are weeks, days of the year and text."""
    patterns = {"YYYY-'W'ww", "y-DDD", "yyyyMMddHHmmss", "yyyy-MM-dd'T'HH:mm:ssxxx", "mm:ss", "long"}
    for name in ("ar", "de", "en", "es", "fr", "hi", "ja", "ko", "pl", "pt", "ru", "tr", "zh"):
        locale = Locale(name)
        patterns |= {each.pattern for each in (*locale.date_formats.values(), *locale.time_formats.values())}
        # Babel cannot print the ordinal day `ddd`, and some of CLDR's patterns with an era have mistakes.
        patterns |= {
            each.pattern
            for skeleton, each in locale.datetime_skeletons.items()
            if "ddd" not in each.pattern and "G" not in skeleton
        }
    source = "".join(f'{{{{ a|date("{pattern}") }}}}' for pattern in patterns)
    assert list(mistaken_patterns(source + "|date('YYYY') {# a|date('YYYY') #}")) == []
