"""The Helm chart, rendered with each of its values files."""

import re

import jsonschema
import kubernetes_validate
import pytest
import yaml
from helm_python import lint

from deploy.chart import CHART, VARIANTS, of_kind, pods_of, render, values_of
from deploy.custom_resources import SPECS
from deploy.variables import SERVICES, WITHOUT_SECRET, known_variables, variables_in
from support.commands import run_command
from tidings.cli.ports import STORING
from tidings.contracts.codes import Channel
from tidings.contracts.queues import WORK_QUEUES
from tidings.gateway.routes import PUBLIC_API
from tidings.kit.settings import load_settings

pytestmark = pytest.mark.expensive

KUBERNETES = "1.37.0"
SECRETS = "/run/secrets/tidings"
INSIDE = ("/metrics", "/schema", "/health", "/internal")


@pytest.fixture(scope="module")
def rendered():
    return {name: render(values_of(name)) for name in VARIANTS}


@pytest.mark.parametrize("variant", VARIANTS)
def test_chart_passes_lint(variant):
    """Helm finds no problems."""
    report = lint(CHART, values_of(variant), strict=True)
    assert not report["errors"]
    assert [message for message in report["messages"] if message["severity"] > 1] == []


@pytest.mark.parametrize("variant", VARIANTS)
def test_resources_are_valid(rendered, variant):
    """Kubernetes, KEDA and the Prometheus operator know all fields."""
    assert len(rendered[variant]) >= 16
    for found in rendered[variant]:
        if found["kind"] in SPECS:
            jsonschema.validate(found["spec"], SPECS[found["kind"]])
        else:
            kubernetes_validate.validate(found, KUBERNETES, strict=True)


async def test_services_accept_their_settings(tmp_path):
    """After its init container, each service has valid settings, and no secrets of other services."""
    values = values_of("minimal") | {"optionalServices": ["inbox", "sms", "chat", "outbox"]}
    values["sms"] = {"countries": ["GB", "IE"]}
    values["secrets"]["values"] |= {
        "chat_telegram_token": "123456:token",
        "inbox_database_url": "postgresql://tidings_inbox:secret@postgresql/tidings",
        "outbox_database_url": "postgresql://relay:secret@postgresql/shop",
        "outbox_api_key": "tdg_live_relay",
        "sms_providers.toml": '[providers.console]\nkind = "console"',
    }
    resources = render(values)
    config = of_kind(resources, "ConfigMap")["tidings"]["data"]
    secrets = of_kind(resources, "Secret")["tidings"]["stringData"]
    for key, text in secrets.items():
        (tmp_path / key).write_text(text)
    for service, kind in SERVICES.items():
        container = pods_of(resources)[service]["containers"][0]
        folder = tmp_path / service
        folder.mkdir()
        code, shown = await run_command("secrets", "copy", f"--from={tmp_path}", f"--to={folder}", service)
        assert code == 0, shown
        files = {one["name"]: one["value"].replace(SECRETS, str(folder)) for one in container["env"]}
        settings = load_settings(kind, service, config | files)
        assert (settings.service_secret == secrets["service_secret"]) is (service not in WITHOUT_SECRET)
        assert settings.host == "0.0.0.0"
        assert settings.port == container["ports"][0]["containerPort"]
        others = SERVICES.keys() - {service}
        assert not [path.name for path in folder.iterdir() if path.name.split("_")[0] in others]


@pytest.mark.parametrize("replicas", [0, 1])
def test_gateway_checks_console_and_intake(replicas):
    """The gateway gets the addresses of the console and the intake only if they have pods."""
    services = {name: {"replicas": replicas} for name in ("console", "intake")}
    config = of_kind(render(values_of("minimal") | {"services": services}), "ConfigMap")["tidings"]["data"]
    found = [config.get(f"TIDINGS_{name}_URL") for name in ("GATEWAY_CONSOLE_SERVICE", "INTAKE")]
    assert found == (
        ["http://tidings-console:8005", "http://tidings-intake:8006"] if replicas else [None] * 2
    )


def test_gateway_gets_the_hosts_of_attachments():
    """The gateway downloads attachments, so it mounts that key of the email service, and no other."""
    keys = [*values_of("minimal")["secrets"]["values"], "email_attachment_hosts"]
    resources = render(values_of("minimal") | {"secrets": {"existing": "mine", "keys": keys}})
    variables = [one["name"] for one in pods_of(resources)["gateway"]["containers"][0]["env"]]
    assert [name for name in variables if "EMAIL" in name] == ["TIDINGS_EMAIL_ATTACHMENT_HOSTS_FILE"]


def test_optional_channels(rendered):
    """Without the inbox, text messages and the outbox, there are neither their services nor addresses."""
    resources = rendered["minimal"]
    optional = ["outbox", *(channel for channel in Channel if channel.is_optional)]
    assert len(of_kind(resources, "Deployment")) == len(SERVICES) - len(optional)
    text = yaml.safe_dump_all(resources)
    assert not [channel for channel in optional if f"TIDINGS_{channel.upper()}" in text]


def test_variables_exist(rendered):
    """A service reads every variable in the chart."""
    named = variables_in(yaml.safe_dump_all(found for variant in rendered.values() for found in variant))
    named |= variables_in((CHART / "values.yaml").read_text())
    assert len(named) > 20
    assert named <= known_variables()


def test_pods_are_locked_down(rendered):
    """No container, not even the migration's, runs as root, writes to its image, or has capabilities."""
    resources = rendered["everything"]
    owners = [*of_kind(resources, "Deployment").values(), *of_kind(resources, "Job").values()]
    assert len(owners) == len(SERVICES) + len(STORING) + 1
    for owner in owners:
        pod = owner["spec"]["template"]["spec"]
        assert (pod["securityContext"]["runAsUser"], pod["securityContext"]["runAsNonRoot"]) == (10001, True)
        for container in [*pod["initContainers"], *pod["containers"]]:
            assert container["securityContext"]["readOnlyRootFilesystem"]
            assert container["securityContext"]["capabilities"] == {"drop": ["ALL"]}
        assert pod["enableServiceLinks"] is False  # otherwise Kubernetes sets TIDINGS_GATEWAY_PORT to tcp://…


def test_cluster_can_assign_user_ids():
    """OpenShift only accepts pods that set no user or group id."""
    resources = render(values_of("everything") | {"clusterAssignsIds": True})
    for owner in [*of_kind(resources, "Deployment").values(), *of_kind(resources, "Job").values()]:
        context = owner["spec"]["template"]["spec"]["securityContext"]
        assert context == {"runAsNonRoot": True, "seccompProfile": {"type": "RuntimeDefault"}}


def test_workers_scale_with_their_queues(rendered):
    """Only the channel's own queues count, and no Deployment sets a fixed number."""
    resources = rendered["everything"]
    scaled = of_kind(resources, "ScaledObject")
    queues = [one["metadata"]["queueName"] for found in scaled.values() for one in found["spec"]["triggers"]]
    assert sorted(queues) == sorted(WORK_QUEUES)
    fixed = {name for name, found in of_kind(resources, "Deployment").items() if "replicas" in found["spec"]}
    assert fixed == {
        "tidings-gateway",
        "tidings-users",
        "tidings-templates",
        "tidings-console",
        "tidings-intake",
        "tidings-outbox",
    }


def test_ingress_only_exposes_public_paths(rendered):
    """The whole public API is reachable, and no path for operators or services."""
    (ingress,) = of_kind(rendered["everything"], "Ingress").values()
    paths = ingress["spec"]["rules"][0]["http"]["paths"]
    open_paths = {path["path"] for path in paths}

    def is_open(path):
        return any(path == prefix or path.startswith(f"{prefix}/") for prefix in open_paths)

    routes = {path for route in PUBLIC_API for path in route.paths}
    assert [path for path in routes if is_open(path) == path.startswith(INSIDE)] == []
    assert not any(map(is_open, INSIDE))
    # https://kubernetes.github.io/ingress-nginx/user-guide/nginx-configuration/configmap/#strict-validate-path-type
    strict = [path["path"] for path in paths if path["pathType"] != "ImplementationSpecific"]
    assert [path for path in strict if not re.fullmatch(r"/[A-Za-z0-9/_-]*", path)] == []
    assert len(strict) == len(paths) - 1


def test_service_monitor_keeps_the_labels_of_metrics(rendered):
    """The operator's label `service` would hide a service that is down, and its interval delay a page."""
    (monitor,) = of_kind(rendered["everything"], "ServiceMonitor").values()
    (endpoint,) = monitor["spec"]["endpoints"]
    assert (endpoint["honorLabels"], endpoint["interval"]) == (True, "15s")


def test_alerts_and_dashboard_are_unchanged(rendered):
    """The operator and Grafana get the original files, including text that looks like a template."""
    resources = rendered["everything"]
    (rules,) = of_kind(resources, "PrometheusRule").values()
    assert rules["spec"] == yaml.safe_load((CHART / "files/alerts.yaml").read_text())
    dashboard = of_kind(resources, "ConfigMap")["tidings-dashboard"]["data"]["tidings.json"]
    assert dashboard == (CHART / "files/dashboard.json").read_text()
