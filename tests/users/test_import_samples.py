"""A whole export of each product that the manual names. The columns are real, and the data is invented."""

import csv
from dataclasses import dataclass, field
from io import StringIO
from uuid import uuid4

import pytest

from users.conftest import fresh_phone
from users.test_import_consent import (
    ALL,
    MARKETING,
    fresh_address,
    imported,
    refusal,
    refused,
    stored,
)

pytestmark = pytest.mark.expensive

NAMES = {"zoe": "Zoë Lark", "ben": "Ben Okafor"}
EMAILS, TEXTS, NEWS, OFFERS = ("email", None), ("sms", None), ("email", "marketing"), ("sms", "marketing")


@dataclass
class Sample:
    """An export with two contacts. `columns` has a line for each column: its name, Zoë's cell and Ben's.

    Zoë wants all messages, and has the `details` and `attributes`. Ben has the `opt_outs`.
    """

    columns: str
    empty: str = ""
    """The names of the columns without cells."""
    opt_outs: set = field(default_factory=set)
    details: dict = field(default_factory=dict)
    attributes: dict = field(default_factory=dict)
    suppressed: int = 0
    adjustments: dict | None = None
    doubted: tuple = ()
    """The columns that cause a warning, because they may have the ids of accounts."""
    separator: str = ","
    quoting: int = csv.QUOTE_MINIMAL

    def text(self) -> str:
        columns = [[cell.strip() for cell in line.split("|")] for line in self.columns.strip().splitlines()]
        columns += [[name.strip()] for name in self.empty.split(",") if name]
        file = StringIO()
        rows = zip(*([*one, "", ""][:3] for one in columns), strict=True)
        csv.writer(file, delimiter=self.separator, quoting=self.quoting).writerows(rows)
        return file.getvalue()


MAILCHIMP = """
    Email Address | zoe@<DOMAIN> | ben@<DOMAIN>
    First Name | Zoë | Ben
    Last Name | Lark | Okafor
    Address | 4 Mill Lane  Leeds  LS1 4AB  GB
    Phone Number | <ZOE>
    Birthday | 03/24
    MEMBER_RATING | 4 | 1
    OPTIN_TIME | 2019-01-02 03:04:05 | 2018-06-07 08:09:10
    OPTIN_IP | 192.0.2.1
    CONFIRM_TIME | 2019-01-02 03:09:00 | 2018-06-07 08:09:10
    CONFIRM_IP | 192.0.2.1 | 192.0.2.2
    LATITUDE | '53.7965000
    LONGITUDE | '-1.5478000
    GMTOFF | '0 | '-5
    DSTOFF | '1 | '-4
    TIMEZONE | europe/london | america/new_york
    CC | uk | us
    REGION | lds | ma
    LEID | 410022871 | 410022875
    EUID | 5be01c77aa | 0c4d19e2f3
    NOTES | Met at the fair
    TAGS | "vip","fair"
"""
IN_LEEDS = {
    "details": {"phone": "<ZOE>", "time_zone": "Europe/London"},
    "attributes": {"latitude": "53.7965000", "longitude": "-1.5478000", "gmtoff": "0"},
}
SAMPLES = {
    "Mailchimp, subscribed": Sample(MAILCHIMP + "LAST_CHANGED | 2025-02-03 04:05:06", **IN_LEEDS),
    "Mailchimp, unsubscribed": Sample(
        MAILCHIMP
        + """UNSUB_TIME | | 2024-03-04 05:06:07
        UNSUB_CAMPAIGN_TITLE | | Spring offers
        UNSUB_CAMPAIGN_ID | | 7d1e0b44c2
        UNSUB_REASON | | NORMAL""",
        "UNSUB_REASON_OTHER",
        {EMAILS},
        **IN_LEEDS,
    ),
    "Mailchimp, cleaned": Sample(
        MAILCHIMP
        + """CLEAN_TIME | | 2020-03-04 05:06:07
        CLEAN_CAMPAIGN_TITLE | | Spring offers
        CLEAN_CAMPAIGN_ID | | 7d1e0b44c2""",
        suppressed=1,
        **IN_LEEDS,
    ),
    "SendGrid": Sample(
        """
        EMAIL | zoe@<DOMAIN> | ben@<DOMAIN>
        FIRST_NAME | Zoë | Ben
        LAST_NAME | Lark | Okafor
        ADDRESS_LINE_1 | 4 Mill Lane
        CITY | Boston
        STATE_PROVINCE_REGION | MA
        POSTAL_CODE | 02134
        COUNTRY | US
        ALTERNATE_EMAILS | ["lark@example.org"]
        PHONE_NUMBER | <ZOE>
        CREATED_AT | 2024-01-02T03:04:05Z | 2024-05-06T07:08:09Z
        UPDATED_AT | 2025-01-02T03:04:05Z | 2024-05-06T07:08:09Z
        CONTACT_ID | 0b7e5a52-6f0c-4c55-9d1b-3f6a8c2e7d10 | 9a41c3de-27b8-4e06-8c7f-52d0e1b6a934
        """,
        "ADDRESS_LINE_2,WHATSAPP,LINE,FACEBOOK,UNIQUE_NAME",
        details={"phone": "<ZOE>"},
        attributes={"postal_code": "02134"},
        quoting=csv.QUOTE_ALL,
    ),
    "HubSpot": Sample(
        """
        Record ID | 20451 | 20452
        First Name | Zoë | Ben
        Last Name | Lark | Okafor
        Email | zoe@<DOMAIN> | ben@<DOMAIN>
        Email Domain | <DOMAIN> | <DOMAIN>
        Phone Number | <ZOE>
        Mobile Phone Number | | <BEN>
        Preferred language | Portuguese - Brazil | Chinese (Traditional)
        Time Zone | america_slash_sao_paulo | america_slash_port_hyphen_au_hyphen_prince
        Contact owner | Ida Marsh
        Lifecycle Stage | Customer | Lead
        Lead Status | Connected | New
        Create Date | 2024-01-22 09:15 | 2024-05-06 17:40
        Marketing contact status | Marketing contact | Non-marketing contact
        Legal basis for processing contact's data | Performance of a contract
        Enrichment opt out | true | false
        Enrichment opt out timestamp | 2025-02-03 10:00
        Opted out of email: Marketing Information | | true
        Unsubscribed from all email | false | true
        """,
        "Email hard bounce reason,Invalid email address,Last Activity Date,Job Title,Associated Company",
        {EMAILS, NEWS, OFFERS},
        {"phone": "<ZOE>", "locale": "pt-BR", "time_zone": "America/Sao_Paulo"},
        quoting=csv.QUOTE_ALL,
    ),
    "Brevo": Sample(
        """
        CONTACT ID | 1 | 2
        EMAIL | zoe@<DOMAIN> | ben@<DOMAIN>
        LASTNAME | Lark | Okafor
        FIRSTNAME | Zoë | Ben
        SMS | <ZOE> | <BEN>
        EXT_ID | <ID>-1 | <ID>-2
        ADDED_TIME | 22-01-2024 | 06-05-2024
        MODIFIED_TIME | 23-02-2025 | 06-05-2024
        DOUBLE_OPT-IN | Yes
        OPT_IN | | Yes
        _SUBSCRIBED | ['email_marketing', 'sms_marketing'] | ['sms_marketing']
        _BLOCKLISTED | ['whatsapp_marketing'] | ['email_marketing']
        """,
        "LANDLINE_NUMBER,WHATSAPP,JOB_TITLE",
        {EMAILS},
        {"phone": "<ZOE>", "external_id": "<ID>-1"},
        separator=";",
    ),
    "Klaviyo": Sample(
        """
        Email | zoe@<DOMAIN> | ben@<DOMAIN>
        Klaviyo ID | 01HQ3V7K2M9XWB5T8NDC4RZE6A | 01HQ3V8P4S1YJF7G2KAM9TXB3C
        First Name | Zoë | Ben
        Last Name | Lark | Okafor
        Phone Number | <ZOE> | <BEN>
        City | Boston
        Zip Code | 02134
        Locale | en-US
        Email Marketing Consent | SUBSCRIBED | UNSUBSCRIBED
        Email Marketing Consent Timestamp | 2024-01-22 09:15:00 | 2025-03-04 05:06:07
        Email Suppressions | [] | [{"reason": "UNSUBSCRIBE", "timestamp": "2025-03-04T05:06:07+00:00"}]
        Email Suppressions Timestamp | | 2025-03-04 05:06:07
        SMS Marketing Consent | SUBSCRIBED | NEVER_SUBSCRIBED
        SMS Transactional Consent | SUBSCRIBED | NEVER_SUBSCRIBED
        Accepts Marketing | | true
        Profile Created On | 2024-01-22 09:15:00 | 2024-05-06 17:40:00
        Historic Customer Lifetime Value | 214.50 | 0
        """,
        "Organization,Title,Address,Country,Source,First Active,Last Active,Last Open,Last Click",
        {EMAILS, OFFERS},
        {"phone": "<ZOE>", "locale": "en-US"},
        {"zip_code": "02134"},
    ),
    "listmonk": Sample(
        """
        uuid | 0b7e5a52-6f0c-4c55-9d1b-3f6a8c2e7d10 | 9a41c3de-27b8-4e06-8c7f-52d0e1b6a934
        email | zoe@<DOMAIN> | ben@<DOMAIN>
        name | Zoë Lark | Ben Okafor
        attributes | {"city": "Leeds", "seats": 3} | {}
        status | enabled | blocklisted
        created_at | 2024-01-22 09:15:00.104512 +0000 UTC | 2024-05-06 17:40:00.7 +0000 UTC
        updated_at | 2025-02-23 09:15:00.104512 +0000 UTC | 2024-05-06 17:40:00.7 +0000 UTC
        """,
        opt_outs={EMAILS},
        attributes={"city": "Leeds", "seats": 3},
    ),
    "Ghost": Sample(
        """
        id | 65ae31f4c07d2b0001a94e18 | 6639169b5d3a7c0001f20b6d
        email | zoe@<DOMAIN> | ben@<DOMAIN>
        name | Zoë Lark | Ben Okafor
        note | Met at the fair, wants invoices
        subscribed_to_emails | true | false
        complimentary_plan | true
        stripe_customer_id | cus_Example0001
        created_at | 2024-01-22T09:15:00.000Z | 2024-05-06T17:40:00.000Z
        labels | vip,fair
        tiers | Supporter
        """,
        "deleted_at",
        {NEWS},
        attributes={"labels": "vip,fair"},
        doubted=("id",),
    ),
    "Substack": Sample(
        """
        email | zoe@<DOMAIN> | ben@<DOMAIN>
        name | Zoë Lark | Ben Okafor
        active_subscription | false | true
        expiry | | 2026-05-06T17:40:00.000Z
        plan | other | yearly
        email_disabled | false | true
        created_at | 2024-01-22T09:15:00.000Z | 2024-05-06T17:40:00.000Z
        first_payment_at | | 2024-05-06T17:45:00.000Z
        """,
        opt_outs={EMAILS},
        attributes={"active_subscription": "false", "email_disabled": "false"},
    ),
    "Kit": Sample(
        """
        first_name | Zoë Lark | Ben Okafor
        email | zoe@<DOMAIN> | ben@<DOMAIN>
        created_at | 2024-01-22 09:15:00 UTC | 2024-05-06 17:40:00 UTC
        status | active | cancelled
        tags | vip, fair
        city | Boston
        state | MA
        country | US
        """,
        "referrer,utm_source,utm_medium,utm_campaign,utm_term,utm_content",
        {EMAILS},
        attributes={"status": "active", "state": "MA"},
    ),
    "beehiiv": Sample(
        """
        subscriber_id | 0b7e5a52-6f0c-4c55-9d1b-3f6a8c2e7d10 | 9a41c3de-27b8-4e06-8c7f-52d0e1b6a934
        api_subscription_id | sub_0b7e5a52 | sub_9a41c3de
        email | zoe@<DOMAIN> | ben@<DOMAIN>
        tags | vip;fair
        status | active | inactive
        premium? | Yes | No
        created_at | 2024-01-22 09:15:00 UTC | 2024-05-06 17:40:00 UTC
        channel | website | import
        total_sent | 41 | 12
        open_rate | 62.5 | 0
        Name | Zoë Lark | Ben Okafor
        """,
        "updated_at,unsubscribed_at,stripe_customer_id,referred_by,acquisition_source,last_opened_at",
        {EMAILS},
        attributes={"premium": "Yes"},
    ),
    "Buttondown": Sample(
        """
        id | 0b7e5a52-6f0c-4c55-9d1b-3f6a8c2e7d10 | 9a41c3de-27b8-4e06-8c7f-52d0e1b6a934
        secondary_id | 1 | 2
        email | zoe@<DOMAIN> | ben@<DOMAIN>
        name | Zoë Lark | Ben Okafor
        subscriber_type | premium | unsubscribed
        creation_date | 2024-01-22 09:15:00.104512+00:00 | 2024-05-06 17:40:00.700000+00:00
        subscription_date | 2024-01-22 09:15:00.104512+00:00 | 2024-05-06 17:40:00.700000+00:00
        unsubscription_date | | 2025-03-04 05:06:07.250000+00:00
        tags | vip;fair
        """,
        "notes,referrer_url,utm_source,utm_medium,utm_campaign,ip_address,metadata",
        {EMAILS},
        attributes={"subscriber_type": "premium"},
        doubted=("id",),
    ),
    "Google Contacts": Sample(
        """
        First Name | Zoë | Ben
        Middle Name | Maria
        Last Name | Lark | Okafor
        Organization Name | Lark & Daughters
        Birthday | 1990-03-24 | 1988-07-21
        Labels | Fair ::: * myContacts | * myContacts
        E-mail 1 - Label | * Work | * Home
        E-mail 1 - Value | zoe@<DOMAIN> ::: lark@example.org | ben@<DOMAIN>
        Phone 1 - Label | Mobile | Home
        Phone 1 - Value | <ZOE> | +44 20 7946 0000
        """,
        "Phonetic First Name,Phonetic Middle Name,Phonetic Last Name,Name Prefix,Name Suffix,Nickname,"
        "File As,Organization Title,Organization Department,Notes,Photo,E-mail 2 - Label,E-mail 2 - Value",
        details={"phone": "<ZOE>"},
        adjustments={"shortened_cells": 1, "dropped_phones": 1},
    ),
    "Outlook": Sample(
        """
        First Name | Zoë | Ben
        Middle Name | Maria
        Last Name | Lark | Okafor
        Title | Dr
        E-mail Address | zoe@<DOMAIN> | ben@<DOMAIN>
        E-mail 2 Address | lark@example.org
        Home Phone | | +44 20 7946 0000
        Mobile Phone | <ZOE>
        Company | Lark & Daughters
        Business Postal Code | 02134
        Birthday | 3/24/1990
        """,
        "Suffix,Nickname,Given Yomi,Surname Yomi,E-mail 3 Address,Home Phone 2,Business Phone,"
        "Business Phone 2,Car Phone,Other Phone,Primary Phone,Pager,Business Fax,Home Fax,Other Fax,"
        "Company Main Phone,Callback,Radio Phone,Telex,TTY/TDD Phone,IMAddress,Job Title,Department,"
        "Office Location,Manager's Name,Assistant's Name,Assistant's Phone,Company Yomi,Business Street,"
        "Business City,Business State,Business Country/Region,Home Street,Home City,Home State,"
        "Home Postal Code,Home Country/Region,Personal Web Page,Spouse,Schools,Hobby,Location,Web Page,"
        "Anniversary,Notes",
        details={"phone": "<ZOE>"},
        attributes={"business_postal_code": "02134"},
    ),
    "Shopify": Sample(
        """
        Customer ID | '<ID>1 | '<ID>2
        First Name | Zoë | Ben
        Last Name | Lark | Okafor
        Email | zoe@<DOMAIN> | ben@<DOMAIN>
        Accepts Email Marketing | yes | no
        Default Address Address1 | 4 Mill Lane
        Default Address City | Boston
        Default Address Province Code | MA
        Default Address Country Code | US
        Default Address Zip | '02134
        Default Address Phone | '+16175550142
        Phone | '<ZOE> | '<BEN>
        Accepts SMS Marketing | yes | no
        Total Spent | 214.50 | 0.00
        Total Orders | 3 | 0
        Tax Exempt | no | no
        Tags | vip, fair
        """,
        "Default Address Company,Default Address Address2,Note",
        {NEWS, OFFERS},
        {"phone": "<ZOE>"},
        {"default_address_zip": "02134", "default_address_phone": "+16175550142"},
        doubted=("Customer ID",),
    ),
    "PostgreSQL": Sample(
        r"""
        external_id | <ID>1 | <ID>2
        email | zoe@<DOMAIN> | ben@<DOMAIN>
        full_name | Zoë Lark | Ben Okafor
        phone | <ZOE> | \N
        locale | en_GB | \N
        attributes.is_paying | t | f
        roles | {admin,billing} | {}
        created_at | 2024-01-22 09:15:00.104512+00 | 2024-05-06 17:40:00+00
        unsubscribed_at | \N | 2025-03-04 05:06:07+00
        """,
        opt_outs={EMAILS},
        details={"phone": "<ZOE>", "locale": "en-GB", "external_id": "<ID>1"},
        separator="\t",
    ),
}
RECOGNISED = ("Mailchimp", "Kit", "Brevo", "Klaviyo", "beehiiv", "Substack", "listmonk")
"""Products whose exports need no option at all."""
HAVE_A_HINT = {"Mailchimp, unsubscribed", "listmonk"}
"""Exports whose first warning names `means` or `category`."""


@pytest.mark.parametrize("product", SAMPLES)
async def test_whole_export_needs_no_changes(users, product):
    """Both contacts are stored once, with their details and opt-outs, and without needless warnings."""
    sample, domain = SAMPLES[product], f"{uuid4().hex}.example.com"
    values = {
        "<DOMAIN>": domain,
        "<ZOE>": fresh_phone(),
        "<BEN>": fresh_phone(),
        "<ID>": str(uuid4().int)[:12],
    }

    def filled(text):
        for name, value in values.items():
            text = text.replace(name, value)
        return text

    query = {} if product.startswith(RECOGNISED) else {"other_columns": "attributes"}
    if product == "Buttondown":
        query["value"] = "subscriber_type:premium=subscribed"
    for created in (2, 0):
        result = await imported(users, filled(sample.text()), **query)
        assert (result["created"], result["updated"], result["errors"]) == (created, 2 - created, [])
    assert (result.get("suppressed", 0), result.get("adjustments")) == (sample.suppressed, sample.adjustments)
    others = result["warnings"][: len(result["warnings"]) - len(sample.adjustments or {})]
    if product in HAVE_A_HINT:
        assert others.pop(0).startswith("This looks like")
    assert tuple(one.split("'")[1] for one in others) == sample.doubted, others
    zoe, ben = [await stored(users, f"{login}@{domain}") for login in NAMES]
    assert [zoe["name"], ben["name"]] == list(NAMES.values())
    assert {name: zoe[name] for name in sample.details} == {k: filled(v) for k, v in sample.details.items()}
    assert {name: zoe["attributes"][name] for name in sample.attributes} == sample.attributes
    assert zoe["opt_outs"] == []
    assert {(one["channel"], one.get("category")) for one in ben["opt_outs"]} == sample.opt_outs


@pytest.mark.parametrize(
    ("header", "row", "statuses", "suppressed"),
    [
        (
            "first_name,email,created_at,status",
            "Ada,{},2024-01-22 09:15:00 UTC,{}",
            {"active": [], "cold": [], "Unconfirmed": MARKETING, "inactive": ALL, "cancelled": ALL}
            | {"bounced": [], "complained": ALL},
            2,
        ),
        (
            "subscriber_id,api_subscription_id,email,status",
            "1,sub_1,{},{}",
            {"active": [], "inactive": ALL, "invalid": [], "paused": ALL}
            | dict.fromkeys(["pending", "validating", "needs_attention"], MARKETING),
            1,
        ),
        (
            "uuid,email,name,attributes,status",
            "1,{},Ada,,{}",
            {"enabled": [], "disabled": ALL, "blocklisted": ALL},
            0,
        ),
        ("email,status,created_at,first_name,tags", "{},{},2024-01-22,Ada,vip", {"cancelled": ALL}, 0),
        ("subscriber_id,email,status,premium?", "1,{},{},No", {"active": [], "inactive": ALL}, 0),
    ],
    ids=["Kit", "beehiiv", "listmonk", "Kit in another order", "beehiiv with fewer ids"],
)
async def test_statuses_of_known_exports(users, header, row, statuses, suppressed):
    """Without an option, only the readers who get the newsletter there are left without an obstacle."""
    lines = {fresh_address(): status for status in statuses}
    result = await imported(users, "\n".join([header, *(row.format(*one) for one in lines.items())]))
    assert [await refused(users, address) for address in lines] == list(statuses.values())
    assert result.get("suppressed", 0) == suppressed


async def test_substack_in_another_order(users):
    """An export is recognised by its columns, wherever they stand."""
    address = fresh_address()
    await imported(users, f"email_disabled,plan,email,expiry,active_subscription\ntrue,free,{address},,false")
    assert await refused(users, address) == ALL


async def test_table_of_accounts_is_not_an_export(users):
    """It has Kit's columns too, but its other columns may be secrets."""
    content = f"id,first_name,email,created_at,status,password\n7,Ada,{fresh_address()},2024-01-22,active,s3"
    assert "Unknown column: 'id', 'created_at', 'password'" in (await refusal(users, content))[0]["message"]


async def test_known_export_with_a_column_of_its_own(users):
    """A custom field about consent is doubted as in any file, and `other_columns` still decides."""
    address = fresh_address()
    content = f"first_name,email,created_at,status,DNC\nAda,{address},2024-01-22,active,no"
    assert [one.get("code") for one in await refusal(users, content)] == ["doubtful_column"]
    assert len(await refusal(users, content, other_columns="refuse")) == 2
    await imported(users, content, other_columns="ignore", column="DNC=unsubscribed")
    assert (await stored(users, address))["attributes"] == {"first_name": "Ada"}
