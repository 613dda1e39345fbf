"""Compares attributes in SQL, by their meaning. The functions in these expressions are in the migrations."""

from collections.abc import Callable, Iterable
from datetime import UTC, datetime, time
from decimal import Decimal

from tidings.kit.ids import now
from tidings.users.audiences.filters.nodes import Condition, Operator
from tidings.users.audiences.filters.values import WantedValues
from tidings.users.readings.dates import is_date
from tidings.users.readings.words import boolean_of

AddParameter = Callable[[object, str], str]

_OTHER_NUMBER = r"'^-?[0-9]+([.,][0-9]+)*(,[0-9]+|\.[0-9]*0|[eE][-+][0-9]+)$'"
"""Numbers that are not written as in JSON."""


class Attribute:
    """SQL expressions about one attribute of `users`."""

    def __init__(self, name: str, add: AddParameter) -> None:
        self._add = add
        key = add(name, "text")
        self._reading = f"(users.readings -> {key})"
        self._value = f"(users.attributes -> {key})"
        if "." in name:  # a CSV file can have a column with this name, and JSON an object in an object
            self._value = f"coalesce({self._value}, users.attributes #> {add(name.split('.'), 'text[]')})"
        self.text = f"({self._value} #>> '{{}}')"
        self.has_value = self._build_call("has_value")

    def meets(self, condition: Condition) -> str:
        """Whether the attribute meets a condition. It can be null if it does not."""
        value = condition.value
        is_less = condition.operator in {Operator.LESS, Operator.BEFORE_DAYS}
        match condition.operator:
            case Operator.EXISTS:
                return self.has_value if value else f"not {self.has_value}"
            case Operator.IS | Operator.IN:
                return self._is_one_of(value)
            case Operator.BEFORE_DAYS | Operator.AFTER_DAYS:
                value = datetime.combine(now() - value, time.min if is_less else time.max, UTC)
        sign = "<" if is_less else ">"
        if isinstance(value, Decimal):
            return f"{self._build_call('number_in')} {sign} {self._add(value, 'numeric')}"
        return f"{self._build_call('time_in')} {sign} {self._add(value.replace(tzinfo=None), 'timestamp')}"

    def unreadable(self, condition: Condition) -> tuple[str, str] | None:
        """The kind of value that a condition expects, in words, and whether the attribute has another."""
        value = condition.value
        if condition.operator is Operator.EXISTS:
            return None
        if not isinstance(value, WantedValues):
            is_number = isinstance(value, Decimal)
            return self._is_not("a number", "number_in") if is_number else self._is_not("a date", "time_in")
        if value.days == value.texts:
            return self._is_not("a date", "time_in")
        if value.texts <= {"true", "false"}:
            return self._is_not("true or false", "boolean_in")
        is_text = f"jsonb_typeof({self._value}) = 'string' and not ({self._is_one_of(value)}) is true"
        if value.numbers:
            is_unread = f"{self._reading} -> 'number' is null"
            return "a number", f"{is_text} and {is_unread} and {self.text} ~ {_OTHER_NUMBER}"
        parts = rf"regexp_split_to_array({self.text}, '\s*[,;|]\s*')"
        return "a list of tags", f"{is_text} and {self._add_set_parameter(value.texts)} ?| {parts}"

    def misspelled(self, condition: Condition) -> tuple[str, str] | None:
        """Advice for a value that a condition compares as text, and whether it misses another spelling."""
        value = condition.value
        if not isinstance(value, WantedValues):
            return None
        for text in sorted(value.texts - value.days):
            if (meant := boolean_of(text)) is not None and meant not in value.booleans:
                word = str(meant).lower()
                advice = f'"{text}" is compared as text. Write {word}'
                has_kind = f"{self._build_call('boolean_in')} is {word}"
            elif not value.numbers and is_date(text):
                advice = f'"{text}" is compared as text. Write a date as year-month-day, like "2026-11-20"'
                has_kind = f"{self._build_call('time_in')} is not null"
            else:
                continue
            break
        else:
            advice = "upper and lower case differ"
            has_kind = f"{self._add_set_parameter(map(str.lower, value.texts))} ? lower({self.text})"
        return advice, f"{has_kind} and not ({self._is_one_of(value)}) is true"

    def _is_not(self, kind: str, function: str) -> tuple[str, str]:
        return kind, f"{self.has_value} and {self._build_call(function)} is null"

    def _is_one_of(self, wanted: WantedValues) -> str:
        texts = self._add_set_parameter(wanted.texts)
        numbers = self._add_set_parameter(wanted.numbers)
        items = f"coalesce({self._reading} -> 'tags', {self._value})"
        ways = [
            f"{texts} ? {self.text}",
            f"case when jsonb_typeof({items}) = 'array' then has_item({items}, {texts}, {numbers}) end",
        ]
        if wanted.numbers:
            # Other texts are not read as numbers here, because the versions 1.1 and 1.10 differ.
            number = f"coalesce({self._reading} -> 'number', {self._value})"
            key = f"trim_scale({number}::numeric)::text"
            ways.append(f"case when jsonb_typeof({number}) = 'number' then {numbers} ? {key} end")
        if wanted.booleans:
            ways.append(
                f"{self._build_call('boolean_in')} = any({self._add(sorted(wanted.booleans), 'boolean[]')})"
            )
        if wanted.days:
            days = self._add_set_parameter(wanted.days)
            ways.append(f"{days} ? to_char({self._build_call('time_in')}, 'YYYY-MM-DD')")
        return " or ".join(ways)

    def _build_call(self, function: str) -> str:
        return f"{function}({self._value}, {self._reading})"

    def _add_set_parameter(self, values: Iterable[str]) -> str:
        """An object with these keys. PostgreSQL finds a key without looking at each one."""
        return self._add(dict.fromkeys(values), "jsonb")
