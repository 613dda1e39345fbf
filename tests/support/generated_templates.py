"""Random templates about an order, and values for them with the mistakes that callers make."""

from copy import deepcopy

RIGHT = {
    "name": "Ada",
    "vip": True,
    "count": 2,
    "due": "2026-03-16T18:00:00Z",
    "zone": "Europe/Lisbon",
    "order": {"number": "B-17", "total": 12.5, "gift": {"note": "Enjoy", "price": "3.00"}},
    "customer": {"name": "Bo", "tags": ["new", "club"]},
    "items": [{"title": "Tea", "price": 4.5}, {"title": "Pot", "price": "19.90"}],
}
WRONG = [
    None,
    "",
    "12,50",
    "many",
    0,
    -1,
    1798000000000,
    "0.00",
    False,
    [],
    [None],
    {},
    {"id": 1},
    "GMT Standard",
]

TEXTS = ["name", "order.number", "order.gift.note", "customer.name", "items[0].title", "order['number']"]
NUMBERS = ["count", "order.total", "order.gift.price", "items[1].price"]
OF_TEXT = [
    "",
    "|upper",
    "|title",
    "|urlencode",
    "|default('-')",
    "|trim|default('-')",
    " or '-'",
    " ~ '!'",
    "[:2]",
]
OF_NUMBER = ["", "|currency('EUR')", "|number", " * 2", " + 1", "|round", "|default(0)|percent", " // 2"]
OTHERS = [
    "due|date('long')",
    "due|time('short', zone)",
    "due|datetime('short', recipient_time_zone)",
    "customer.tags|join(', ')",
    "items|length",
    "items|sum(attribute='price')",
    "items|map(attribute='title')|join(', ')",
    "person.name",
    "person|first_name or 'there'",
    "name|default(person.name)",
    "sender.name",
    "unsubscribe_url|length > 0",
]
OF_ITEM = [
    "item.title",
    "item.price|currency('EUR')",
    "item.price * count",
    "item.note|default('')",
    "loop.index",
]


def generate_source(random):
    """A source that renders with `RIGHT` for a user with a name."""
    return "Order: " + " ".join(_generate_piece(random, depth=2) for _ in range(random.randint(1, 4)))


def generate_values(random, *, mistakes):
    """`RIGHT`, with so many values removed or replaced, at any depth."""
    values = deepcopy(RIGHT)
    for _ in range(mistakes):
        container, key = random.choice([*_list_places(values)])
        if random.randrange(3):
            container[key] = deepcopy(random.choice(WRONG))
        else:
            del container[key]
    return values


def _list_places(container):
    for key, value in container.items() if isinstance(container, dict) else enumerate(container):
        yield container, key
        if isinstance(value, dict | list):
            yield from _list_places(value)


def _generate_piece(random, depth):
    match random.choice(["print", "print", "if", "for", "set"] if depth else ["print"]):
        case "if":
            first, second = (_generate_piece(random, depth - 1) for _ in range(2))
            otherwise = random.choice(["", f"{{% else %}}{second}"])
            return f"{{% if {_generate_condition(random)} %}}{first}{otherwise}{{% endif %}}"
        case "for":
            inner = _generate_piece(random, depth - 1)
            return f"{{% for item in items %}}{{{{ {random.choice(OF_ITEM)} }}}} {inner}{{% endfor %}}"
        case "set":
            return f"{{% set shown = {_generate_expression(random)} %}}{{{{ shown }}}}"
    return f"{{{{ {_generate_expression(random)} }}}}"


def _generate_expression(random):
    text = random.choice(TEXTS) + random.choice(OF_TEXT)
    number = random.choice(NUMBERS) + random.choice(OF_NUMBER)
    return random.choice([text, number, random.choice(OTHERS)])


def _generate_condition(random):
    text, number = random.choice(TEXTS), random.choice(NUMBERS)
    simple = ["vip", text, f"{text} is defined", f"{text}|default('')", f"{text} == 'Bo'", f"{number} > 1"]
    first, second = random.sample(simple, 2)
    return random.choice([first, f"not {first}", f"{first} and {second}", f"({first} or {second})"])
