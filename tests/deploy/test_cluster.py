"""The Helm chart on a real API server, in namespaces that enforce the Pod Security level `restricted`."""

import os
import re
from pathlib import Path

import pytest
import yaml

from deploy.control_plane import AdminShell, running_control_plane
from docs.markdown import blocks
from support.polling import eventually
from upgrades.conftest import FIFTH_FORMAT, extract_release

pytestmark = pytest.mark.long

ROOT = Path(__file__).parents[2]
PAGE = "docs/kubernetes.md"
ALWAYS = {"gateway", "users", "templates", "email", "push", "console", "intake"}
GENERATED = (
    *("service_secret", "metrics_token", "gateway_bootstrap_api_key", "email_dkim_key"),
    *("push_vapid_private_key", "gateway_database_url", "users_database_url", "templates_database_url"),
    "inbox_database_url",
)
"""The files that `tidings init secrets` and `tidings init database` write."""
SMS_PROVIDERS = 'countries = ["GB"]\n[providers.twilio]\nkind = "twilio"\n'
WITHOUT_OPERATORS = "autoscaling.enabled=false,monitoring.serviceMonitor=false,monitoring.alerts=false"
"""The cluster has neither KEDA nor the Prometheus operator."""


@pytest.fixture(scope="module")
async def kubeconfig(tmp_path_factory):
    async with running_control_plane(tmp_path_factory.mktemp("control-plane")) as path:
        yield path


@pytest.fixture
async def shell(kubeconfig, tmp_path):
    """A shell in a clone with generated secrets, which works in a new namespace."""
    for name in ("deploy", "scripts"):
        (tmp_path / name).symlink_to(ROOT / name)
    (tmp_path / "secrets").mkdir()
    for name in GENERATED:
        (tmp_path / "secrets" / name).write_text("generated\n")
    shell = AdminShell(tmp_path, kubeconfig)
    namespace = f"test-{os.urandom(4).hex()}"
    await shell.run(f"""
        kubectl create namespace {namespace}
        kubectl label namespace {namespace} pod-security.kubernetes.io/{{enforce,warn}}=restricted
        kubectl config set-context --current --namespace {namespace}
    """)
    return shell


def printed(words):
    """The manual's first block with these words, without the lines that need PostgreSQL or Docker."""
    text = next(block.text for block in blocks(ROOT / PAGE) if words in block.text)
    return re.sub(r"(?m)^(tidings|docker) .*", "", text)


async def services_of(shell):
    """The services that have pods, once no pod of an earlier revision is left. Their files must exist."""

    async def is_rolled_out():
        deployments = (await shell.get("deployments")).values()
        return all(found["status"].get("replicas") == found["spec"]["replicas"] for found in deployments)

    await eventually(is_rolled_out)
    pods = (await shell.get("pods")).values()
    secrets = await shell.get("secrets")
    for pod in pods:
        for mounted in (volume["secret"] for volume in pod["spec"]["volumes"] if "secret" in volume):
            keys = {item["key"] for item in mounted.get("items", [])}
            assert keys <= secrets[mounted["secretName"]]["data"].keys()
    running = (pod for pod in pods if pod["status"]["phase"] == "Running")
    return {pod["metadata"]["labels"]["app.kubernetes.io/component"] for pod in running} - {"migrate"}


async def installed(shell):
    """The settings and the specifications of the deployments and services."""
    found = {"settings": (await shell.get("configmaps"))["tidings"]["data"]}
    for kind in ("deployments", "services"):
        found[kind] = {name: one["spec"] for name, one in (await shell.get(kind)).items()}
    return found


async def test_commands_of_the_manual_install_and_turn_on_sms(shell):
    """SMS is refused without a change while its file is missing, and runs once the Secret has it."""
    await shell.run(printed("helm upgrade --install"))
    assert await services_of(shell) == {*ALWAYS, "inbox"}

    before = await installed(shell)
    refused = await shell.attempt(printed("{inbox,sms}"))
    assert "the Secret tidings lacks sms_providers.toml" in refused.stderr
    assert await installed(shell) == before

    (shell.folder / "secrets/sms_providers.toml").write_text(SMS_PROVIDERS)
    await shell.run(printed("kubectl replace"))
    await shell.run(printed("{inbox,sms}"))
    assert await services_of(shell) == {*ALWAYS, "inbox", "sms"}


async def test_missing_keys_of_the_secret_are_named_together(shell):
    """Helm reads the Secret in the cluster, and installs nothing."""
    commands = re.sub(r"(?m)^echo .*", "", printed("helm upgrade --install"))
    refused = await shell.attempt(commands)
    lacking = re.findall(r"the Secret tidings lacks (\w+)", refused.stderr)
    assert lacking == ["broker_url", "cache_url", "email_smtp_password"]
    assert await shell.get("deployments") == {}


def list_optional_services(path):
    """The values in a file of 1.x, after the changelog's step for the `enabled` switches."""
    values = yaml.safe_load(path.read_text())
    listed = [
        name for name in ("inbox", "sms", "chat", "outbox") if values.get(name, {}).pop("enabled", False)
    ]
    return yaml.safe_dump(values | {"optionalServices": listed})


@pytest.mark.parametrize(("variant", "reuse"), [("everything", ""), ("existing-secret", "--reuse-values")])
async def test_upgrade_from_1_0_and_back(shell, tmp_path_factory, variant, reuse):
    """After the upgrade step, the values of 1.0 give the same services. A rollback restores everything."""
    chart = extract_release(tmp_path_factory, FIFTH_FORMAT) / "deploy/chart"
    path = chart / f"ci/{variant}-values.yaml"
    secrets = yaml.safe_load(path.read_text())["secrets"]
    by_hand = ["broker_url", "cache_url", "outbox_database_url", "outbox_api_key", *secrets.get("keys", [])]
    for name in by_hand:
        (shell.folder / "secrets" / name).write_text("by hand\n")
    (shell.folder / "secrets/sms_providers.toml").write_text(SMS_PROVIDERS.partition("\n")[2])
    values = f"--values values.yaml --set {WITHOUT_OPERATORS}"
    (shell.folder / "values.yaml").write_text(path.read_text())
    await shell.run(f"kubectl create secret generic {secrets['existing']} --from-file=secrets/")
    await shell.run(f"helm install tidings {chart} --wait {values}")
    services, before = await services_of(shell), await installed(shell)
    assert services >= ALWAYS

    (shell.folder / "values.yaml").write_text(list_optional_services(path))
    await shell.run(f"helm upgrade tidings deploy/chart --wait {reuse or values} --set image.tag=next")
    assert await services_of(shell) == services
    after = await installed(shell)
    assert after["services"] == before["services"]
    assert after["deployments"] != before["deployments"]

    await shell.run("helm rollback tidings --wait")
    assert await services_of(shell) == services
    assert await installed(shell) == before
