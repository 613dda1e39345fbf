"""Renders the Helm chart, with its own values files or with the commands of the manual."""

import shlex
from itertools import pairwise
from pathlib import Path

import yaml
from helm_python import Chart, parse_set_string

from docs.markdown import blocks

ROOT = Path(__file__).parents[2]
CHART = ROOT / "deploy" / "chart"
PAGE = ROOT / "docs" / "kubernetes.md"
VARIANTS = {path.name.removesuffix("-values.yaml"): path for path in CHART.glob("ci/*-values.yaml")}


def values_of(variant):
    return yaml.safe_load(VARIANTS[variant].read_text())


def manual_commands(index=0):
    """The commands of one example on the manual's page."""
    return blocks(PAGE)[index].text.replace("\\\n", " ").splitlines()


def manual_values(containing="--install"):
    """The values that the manual's first Helm command with these words sets."""
    commands = [line for index in range(len(blocks(PAGE))) for line in manual_commands(index)]
    command = next(line for line in commands if line.startswith("helm upgrade") and containing in line)
    words = shlex.split(command.replace("$version", "1.2.3"))
    return parse_set_string(",".join(value for option, value in pairwise(words) if option == "--set"))


def render(values, cluster=None):
    """The chart's resources. With the `Config` of a cluster, the chart can look up its Secret."""
    release = {"name": "tidings", "namespace": "production"}
    with Chart.load(CHART) as chart:
        files = cluster.render(chart, values, **release) if cluster else chart.render(values, **release)
    texts = [text for name, text in files.items() if name.endswith(".yaml")]
    return [found for text in texts for found in yaml.load_all(text, yaml.CSafeLoader) if found]


def of_kind(resources, kind):
    return {found["metadata"]["name"]: found for found in resources if found["kind"] == kind}


def pods_of(resources, kind="Deployment"):
    """The specs of pods, by their owner's name without that of the release."""
    owners = of_kind(resources, kind).items()
    return {name.removeprefix("tidings-"): owner["spec"]["template"]["spec"] for name, owner in owners}
