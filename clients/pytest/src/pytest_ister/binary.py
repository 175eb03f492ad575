"""Finds the ister binary."""

from __future__ import annotations

import os
from importlib import metadata


def find_binary() -> str:
    """Returns $ISTER_BIN, else the binary that was installed with this package, else the name to look up on the PATH."""
    return os.environ.get("ISTER_BIN") or _installed() or "ister"


def _installed() -> str | None:
    """The wheel's binary. It is not on the PATH in a virtual environment that was not activated."""
    try:
        wheel = metadata.distribution("ister")
    except metadata.PackageNotFoundError:
        return None
    name = "ister.exe" if os.name == "nt" else "ister"
    # `pip install --target` moves scripts to bin/ beside the packages, and records the place that they had before.
    places = [os.path.join("bin", name), *(str(file) for file in wheel.files or () if file.name == name)]
    paths = (os.path.normpath(str(wheel.locate_file(place))) for place in places)
    return next((path for path in paths if os.path.isfile(path)), None)
