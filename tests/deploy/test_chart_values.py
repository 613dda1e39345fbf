"""What the Helm chart says about missing and wrong values, and what it derives from the others."""

import base64
import json
import re
import threading
from contextlib import contextmanager
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

import pytest
from helm_python import Chart, Config, HelmError

from deploy.chart import CHART, manual_values, of_kind, pods_of, render, values_of
from deploy.variables import known_variables, secret_variables

pytestmark = pytest.mark.expensive

FOLDER = "/run/secrets/tidings"
SECRET = values_of("minimal")["secrets"]["values"]


def minimal(*, settings=None, secrets=None, **others):
    """The least values, with these changes. `None` removes a setting or a key."""
    values = values_of("minimal") | others
    values["settings"] = _changed(values["settings"], settings)
    values["secrets"]["values"] = _changed(SECRET, secrets)
    return values


def _changed(table, changes):
    return {name: value for name, value in (table | (changes or {})).items() if value is not None}


def faults_of(values, cluster=None):
    with pytest.raises(HelmError) as raised:
        render(values, cluster)
    return str(raised.value)


def config_of(values):
    return of_kind(render(values), "ConfigMap")["tidings"]["data"]


def mounted_keys(pod):
    return {item["key"] for item in pod["volumes"][0]["secret"]["items"]}


@contextmanager
def cluster_with(secret, *services):
    """A stand-in for an API server with only these Services, and the Secret `tidings` unless it is `None`."""
    kinds = [
        {"name": f"{kind.lower()}s", "kind": kind, "namespaced": True, "verbs": ["get"]}
        for kind in ("Secret", "Service")
    ]
    responses = {"/api/v1": {"kind": "APIResourceList", "groupVersion": "v1", "resources": kinds}}
    for name in services:
        responses[f"/api/v1/namespaces/production/services/{name}"] = {"apiVersion": "v1", "kind": "Service"}
    if secret is not None:
        data = {key: base64.b64encode(text.encode()).decode() for key, text in secret.items()}
        path = "/api/v1/namespaces/production/secrets/tidings"
        responses[path] = {"apiVersion": "v1", "kind": "Secret", "data": data}

    class Handler(BaseHTTPRequestHandler):
        def do_GET(self):
            found = responses.get(self.path.partition("?")[0])
            self.send_response(200 if found else 404)
            self.send_header("Content-Type", "application/json")
            self.end_headers()
            self.wfile.write(json.dumps(found or {}).encode())

    with ThreadingHTTPServer(("127.0.0.1", 0), Handler) as server:
        threading.Thread(target=server.serve_forever, args=[0.01]).start()
        kubeconfig = {
            "clusters": [{"name": "test", "cluster": {"server": f"http://127.0.0.1:{server.server_port}"}}],
            "contexts": [{"name": "test", "context": {"cluster": "test"}}],
            "current-context": "test",
        }
        try:
            with Config(kubeconfig_content=json.dumps(kubeconfig)) as cluster:
                yield cluster
        finally:
            server.shutdown()


def test_all_faults_are_named_together():
    """One attempt names each missing value, with an example."""
    faults = faults_of({"secrets": {"values": {"service_secret": "x"}}})
    named = ["image.repository", "publicUrl", "emailSender", "broker_url", "cache_url", "SMTP_HOST"]
    assert [name for name in named if not re.search(f"{name}.*such as", faults)] == []
    assert "lacks users_database_url: `tidings init database`" in faults


@pytest.mark.parametrize(
    ("values", "words"),
    [
        (minimal() | {"secrets": {}}, "secrets.existing is not set"),
        (minimal() | {"secrets": {"existing": "mine", "values": SECRET}}, "are both set"),
        (
            minimal() | {"secrets": {"existing": "mine", "keys": ["cache_url"]}},
            "secrets.keys lacks broker_url",
        ),
        (minimal(publicURL="https://notify.example.com"), "publicURL"),
        (minimal(optionalServices=["smss"]), "optionalServices"),
        (minimal(optionalServices=["sms"]), "secrets.values lacks sms_providers.toml"),
        (minimal(optionalServices=["sms"], secrets={"sms_providers.toml": "#"}), "lacks the countries"),
        (
            minimal(
                optionalServices=["sms"],
                sms={"countries": ["IE"]},
                secrets={"sms_providers.toml": 'countries = ["GB"]'},
            ),
            "`countries` in sms_providers.toml are both set",
        ),
        (minimal(secrets={"dkim_key": "a key"}), "dkim_key must begin with the name of its service"),
        (minimal(optionalServices=["inbox"]), "lacks inbox_database_url"),
        (minimal(optionalServices=["outbox"]), "lacks outbox_api_key"),
        (minimal(monitoring={"serviceMonitor": True}), "lacks metrics_token"),
        (minimal(secrets={"intake_key": "a key"}), "only one of intake_certificate and intake_key"),
        (minimal(settings={"TIDINGS_EMAIL_SMTP_HOST": ""}), "TIDINGS_EMAIL_SMTP_HOST is not set"),
        (minimal(settings={"TIDINGS_EMAIL_SMTP_USERNAME": "tidings"}), "lacks email_smtp_password"),
        (minimal(settings={"TIDINGS_GATEWAY_PORT": 80}), "ports are fixed"),
        (minimal(settings={"TIDINGS_SMS_COUNTRIES": False}), "read as false. Put the value in quotes"),
        (minimal(settings={"TIDINGS_OPENID_CLIENT_ID": 12345678901234567890}), "Put the value in quotes"),
        (minimal(settings={"TIDINGS_EMAIL_DKIM_KEY": "x"}), "as the key email_dkim_key"),
        (minimal(settings={"POSTMARK_SERVER_TOKEN": "x"}), "write ${POSTMARK_SERVER_TOKEN}"),
        (minimal(settings={"AWS_SECRET_ACCESS_KEY": "x"}), "as the key AWS_SECRET_ACCESS_KEY"),
        (minimal(settings={"OTEL_EXPORTER_OTLP_HEADERS": "x"}), "as the key OTEL_EXPORTER_OTLP_HEADERS"),
    ],
    ids=lambda one: one if isinstance(one, str) else "",
)
def test_invalid_values_are_explained(values, words):
    """A missing setting, a secret in plain text or a typing error is rejected with an explanation."""
    assert words in faults_of(values)


@pytest.mark.parametrize(
    "values",
    [
        minimal(settings={"TIDINGS_EMAIL_SMTP_HOST": None}, secrets={"email_providers.toml": "#"}),
        minimal(settings={"TIDINGS_EMAIL_SMTP_HOST": None}, secrets={"email_smtp_host": "mail"}),
        minimal(settings={"TIDINGS_EMAIL_SMTP_HOST": None, "TIDINGS_SMTP_HOST": "mail"}),
        minimal(
            settings={"TIDINGS_EMAIL_SMTP_HOST": None, "TIDINGS_EMAIL_PROVIDERS_FILE": f"{FOLDER}/a.toml"}
        ),
        minimal(settings={"TIDINGS_EMAIL_SMTP_HOST": None}, services={"email": {"replicas": 0}}),
        minimal(secrets={"push_vapid_private_key": None, "push_fcm_credentials.json": "{}"}),
        minimal(secrets={"push_vapid_private_key": None}, services={"push": {"replicas": 0}}),
        minimal(secrets={"sms_providers.toml": "#"}, optionalServices=["sms"], sms={"countries": ["GB"]}),
        minimal(secrets={"sms-providers.toml": 'countries = ["GB"]'}, optionalServices=["sms"]),
        minimal(settings={"AWS_ROLE_ARN": "a role", "AWS_WEB_IDENTITY_TOKEN_FILE": "/token"}),
        minimal(settings={"OTEL_TRACES_SAMPLER": "always_on", "OTEL_EXPORTER_OTLP_CLIENT_KEY": "/key"}),
        minimal(settings={"TIDINGS_GATEWAY_RABBITMQ_API_URL": "http://mq:15672"}),
        minimal(optionalServices=None, readyMadeTemplates=None),  # as with `--reuse-values` of release 1.0
    ],
)
def test_other_ways_to_give_a_value_are_accepted(values):
    """The checks reject nothing with which the pods start."""
    assert render(values)


@pytest.mark.parametrize("key", [None, "a key"])
def test_values_without_push_get_a_warning(key):
    """An installation that only sends emails can be upgraded, and learns why its push pods do not start."""
    with Chart.load(CHART) as chart:
        notes = chart.render(minimal(secrets={"push_vapid_private_key": key}))["tidings/templates/NOTES.txt"]
    assert ("lacks push_vapid_private_key" in notes) is (key is None)


def notes_of(values):
    with Chart.load(CHART) as chart:
        return chart.render(values)["tidings/templates/NOTES.txt"]


def test_unquoted_text_gets_a_warning():
    """A number in place of a text may be right, so it is kept and shown. Other settings need no quotes."""
    settings = {
        "TIDINGS_EMAIL_DKIM_SELECTOR": 20270131,
        "TIDINGS_EMAIL_SMTP_PORT": 25,
        "TIDINGS_MIGRATE": True,
    }
    values = minimal(settings=settings)
    assert [config_of(values)[name] for name in settings] == ["20270131", "25", "true"]
    assert re.findall(r"(\w+) was read as (\w+)", notes_of(values)) == [
        ("TIDINGS_EMAIL_DKIM_SELECTOR", "20270131")
    ]


@pytest.mark.parametrize("key", [None, "a key"])
def test_notes_name_the_first_key(key):
    """The notes say where the first API key is, or that the values lack it."""
    notes = notes_of(minimal(secrets={"gateway_bootstrap_api_key": key}))
    assert ("is " if key else "lacks ") + "gateway_bootstrap_api_key" in notes


def test_exactly_the_secret_settings_are_rejected():
    """The chart's rule for `settings` agrees with the services about which settings are secret."""
    faults = faults_of(minimal(settings=dict.fromkeys(known_variables(), "scheme://user:password@host")))
    assert set(re.findall(r"settings\.(\w+) is a secret", faults)) == secret_variables()
    assert "user:password" not in faults


def test_text_of_a_file_with_secrets_is_rejected():
    """A providers file or a key would be readable in the ConfigMap."""
    names = {"TIDINGS_EMAIL_PROVIDERS", "TIDINGS_PUSH_FCM_CREDENTIALS", "TIDINGS_INTAKE_KEY"}
    faults = faults_of(minimal(settings=dict.fromkeys(names, "hunter2")))
    assert set(re.findall(r"settings\.(\w+) is a secret", faults)) == names
    assert "hunter2" not in faults


def test_existing_secret_is_checked_in_a_cluster():
    """Keys that are missing or empty are named, and so is a missing mail server."""
    with cluster_with(SECRET | {"cache_url": "", "push_vapid_private_key": ""}) as cluster:
        faults = faults_of(manual_values(), cluster)
        assert "TIDINGS_EMAIL_SMTP_HOST is not set" in faults_of(manual_values() | {"settings": {}}, cluster)
    lacking = re.findall(r"the Secret tidings lacks (\w+)", faults)
    assert lacking == ["cache_url", "email_smtp_password", "inbox_database_url", "push_vapid_private_key"]


@pytest.mark.parametrize("secret", [SECRET | {"email_providers.toml": "#"}, None], ids=["complete", "later"])
def test_existing_secret_is_accepted(secret):
    """A Secret may hold the providers file, or be created later by another program."""
    with cluster_with(secret) as cluster:
        assert render(manual_values() | {"settings": {}, "optionalServices": []}, cluster)


def test_running_inbox_is_only_removed_on_request():
    """A list that only names another service is refused."""
    with cluster_with(None, "tidings-inbox") as cluster:
        assert "Add inbox to keep it" in faults_of(manual_values() | {"optionalServices": ["chat"]}, cluster)
        for entry, runs in {"inbox": True, "no-inbox": False, "none": False}.items():
            resources = render(manual_values() | {"optionalServices": ["chat", entry]}, cluster)
            assert ("TIDINGS_INBOX_URL" in str(resources)) == runs


def test_listed_key_must_exist_if_a_pod_mounts_it():
    """A pod would wait for a missing key of `secrets.keys`. Keys of services without pods do not matter."""
    keys = [*SECRET, "email_dkim_key", "chat_telegram_token"]
    with cluster_with(SECRET) as cluster:
        faults = faults_of(minimal() | {"secrets": {"existing": "tidings", "keys": keys}}, cluster)
    assert re.findall(r"lacks (\w+)", faults) == ["email_dkim_key"]


def test_keys_outside_the_list_reach_no_pod():
    """With `secrets.keys`, no container mounts the whole Secret, and each key has its variable."""
    values = values_of("existing-secret") | {"optionalServices": ["sms"], "sms": {"countries": ["GB", "IE"]}}
    resources = render(values)
    pods = pods_of(resources)
    for pod in [*pods.values(), *pods_of(resources, "Job").values()]:
        assert "initContainers" not in pod
        assert mounted_keys(pod) <= {*values["secrets"]["keys"], "sms_providers.toml"}
    assert mounted_keys(pods["users"]) == {"service_secret", "cache_url", "users_database_url", "ca.pem"}
    assert "sms_providers.toml" in mounted_keys(pods["sms"])
    variable = {"name": "TIDINGS_EMAIL_PROVIDERS_FILE", "value": f"{FOLDER}/email_providers"}
    assert variable in pods["email"]["containers"][0]["env"]
    assert config_of(values)["TIDINGS_SMS_COUNTRIES"] == "GB,IE"


@pytest.mark.parametrize("service", ["inbox", "sms", "chat", "outbox"])
def test_former_switch_names_the_list(service):
    """`<service>.enabled` is only refused if ignoring it would remove pods."""
    values = manual_values() | {"optionalServices": []}
    assert f"Add {service} to optionalServices" in faults_of(values | {service: {"enabled": True}})
    assert service not in pods_of(render(values | {service: {"enabled": False}}))
    assert service in pods_of(render(values | {service: {"enabled": True}, "optionalServices": [service]}))


@pytest.mark.parametrize(
    ("values", "subject"),
    [
        (minimal(), "mailto:hello@mail.example.com"),
        (minimal(emailSender='"Shop @ home" <shop@example.com>'), "mailto:shop@example.com"),
        (minimal(emailSender="shop@example.com"), "mailto:shop@example.com"),
        (minimal(settings={"TIDINGS_PUSH_VAPID_SUBJECT": "https://example.com"}), "https://example.com"),
        (minimal(secrets={"push_vapid_subject": "https://example.com"}), None),
    ],
)
def test_vapid_subject_is_the_sender_by_default(values, subject):
    """Web Push needs no setting of its own, and a given subject is not overridden."""
    assert config_of(values).get("TIDINGS_PUSH_VAPID_SUBJECT") == subject


@pytest.mark.parametrize(
    ("values", "seconds"),
    [
        (minimal(), 75),
        (minimal(shutdownSeconds=0), 15),
        (minimal(settings={"TIDINGS_SHUTDOWN_SECONDS": 60}), 195),
        (minimal(settings={"TIDINGS_SHUTDOWN_SECONDS": 1, "TIDINGS_EMAIL_SHUTDOWN_SECONDS": "99.5"}), 315),
    ],
)
def test_grace_period_follows_the_time_for_stopping(values, seconds):
    """Kubernetes does not kill a worker that may still finish a send, wherever that time is set."""
    assert pods_of(render(values))["email"]["terminationGracePeriodSeconds"] == seconds
