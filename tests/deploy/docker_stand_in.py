"""Replaces the program `docker`, and stores containers in a file.

It only supports the commands of Docker and Compose that the scripts in `deploy/compose` use, with the effects
in their manuals. The image `broken` is never healthy, `missing` does not exist, `major` has the next
major version, and `strict` refuses the settings.
"""

import json
import os
import sys
from pathlib import Path

REPLICAS = {"gateway": 2, "email": 2, "console": 1, "sms": 2, "secrets": 1}
REPLICAS_OF_SMALL = {"tidings": 1}

file = Path(os.environ["STAND_IN"])
state = json.loads(file.read_text()) if file.exists() else {"made": 0, "containers": {}, "least": {}}
containers = state["containers"]
image = os.environ.get("TIDINGS_IMAGE", "tidings")


def of(*services):
    """The ids of the services' containers."""
    return [name for name, one in containers.items() if one["service"] in services]


def version_of(name):
    """The output of `tidings --version` in an image."""
    return "tidings 2.0.0" if name == "major" else "tidings 1.4.0"


def stop(name):
    """Stop a container, and note the lowest number of healthy ones that its service has had."""
    containers[name] |= {"healthy": False, "stopped": True}
    service = containers[name]["service"]
    state["least"][service] = min(state["least"].get(service, 9), len(running(service)))


def running(service):
    """The service's healthy containers."""
    return [name for name in of(service) if containers[name]["healthy"]]


def up(service, replicas, files):
    """The effect of `up --no-recreate --wait`: it starts missing containers, and removes surplus ones."""
    for name in of(service)[replicas[service] :]:
        del containers[name]
    while len(of(service)) < replicas[service]:
        state["made"] += 1
        labels = {"project": "tidings", "project.working_dir": str(Path.cwd())}
        containers[f"{state['made']:064x}"] = {
            "service": service,
            "image": image,
            "healthy": service == "secrets" or image != "broken",
            "labels": labels | {"project.config_files": ",".join(files)},
        }
    return len(running(service)) == replicas[service]


def compose(words):
    """Run a command of Compose, and return whether it succeeded."""
    files = []
    while words[0].startswith("--"):
        option, value, *words = words
        files += [value] if option == "--file" else []
    replicas = REPLICAS_OF_SMALL if "small" in files[0] else REPLICAS
    match words:
        case ["config", "--services"]:
            sys.stdout.write("\n".join(replicas))
        case ["config", "--images", _]:
            sys.stdout.write(image)
        case ["ps", *options]:
            names = of(*[one for one in options if not one.startswith("--")] or replicas)
            shown = [name for name in names if "--all" in options or "stopped" not in containers[name]]
            sys.stdout.write("\n".join(shown))
        case ["stop", service]:
            for name in of(service):
                stop(name)
        case ["up", "--detach", "--wait"]:
            state["replaced_while_running"] = bool(running("tidings"))
            for name in of(*replicas):
                del containers[name]
            return {up(service, replicas, files) for service in replicas} == {True}
        case ["up", "--detach", "--no-deps", "--no-recreate", "--wait", *services]:
            return {up(service, replicas, files) for service in services} == {True}
        case _:
            sys.exit(f"docker compose: {words}")
    return True


succeeded = True
match sys.argv[1:]:
    case ["compose", *_, "run", "--rm", "--no-deps", "-T", _, "services", process]:
        if image == "missing":
            sys.exit("Unable to find image")
        if image == "strict":
            sys.exit(f"The settings do not fit {process}")
    case ["compose", *words]:
        succeeded = compose(words)
    case ["run", "--rm", "--network", "none", name, "--version"]:
        sys.stdout.write(version_of(name))
    case ["exec", name, "tidings", "--version"] if name in containers:
        sys.stdout.write(version_of(containers[name]["image"]))
    case ["inspect", "--format", "{{.State.Status}} {{.State.Health.Status}}", name] if name in containers:
        sys.stdout.write(f"running {'healthy' if containers[name]['healthy'] else 'unhealthy'}")
    case ["inspect", "--format", template, name] if name in containers:
        label = template.split('"')[1].removeprefix("com.docker.compose.")
        sys.stdout.write(containers[name]["labels"][label])
    case ["stop", *names]:
        for name in names:
            stop(name)
    case ["rm", *names] if not any(containers[name]["healthy"] for name in names):
        for name in names:
            del containers[name]
    case ["volume", "inspect", *_]:
        pass
    case ["create", "--name", name, *options]:
        containers[name] = {"service": None, "options": options}
    case ["container", "inspect", name]:
        succeeded = name in containers
    case words:
        sys.exit(f"docker: {words}")
file.write_text(json.dumps(state))
sys.exit(not succeeded)
