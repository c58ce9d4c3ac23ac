"""The commands of `docker` that examples/compose-cluster/run uses. The image exists already."""

import os
import sys
from pathlib import Path

from engine import Project
from example import TIMEOUT_S


def run_service(name: str) -> int:
    with Project(Path.cwd(), Path(os.environ["ENGINE_STORE"])) as project:
        dependencies = list(project.services[name]["depends_on"])
        project.up(dependencies)

        container = project.start(name)
        code = container.process.wait(TIMEOUT_S)
        print(container.log(), end="")
        return code


match sys.argv[1:]:
    case ["compose", "run", "--rm", service]:
        sys.exit(run_service(service))
    case ["info"] | ["image", "inspect", "chronik"] | ["compose", "version"] | ["compose", "down", "--remove-orphans"]:
        pass
    case other:
        sys.exit(f"the test does not implement docker {' '.join(other)}")
