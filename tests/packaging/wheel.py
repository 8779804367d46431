"""wheel.py COMMAND DIRECTORY: packs the wheel of pyproject.toml with a command that is already built.

maturin would compile the command again.
"""

import sys
import zipfile
from pathlib import Path

import tomllib

command, directory = map(Path, sys.argv[1:])
root = Path(__file__).parents[2]
project = tomllib.loads((root / "pyproject.toml").read_text())["project"]
version = tomllib.loads((root / "Cargo.toml").read_text())["workspace"]["package"]["version"]
stem = f"{project['name']}-{version}"
entry_points = "".join(
    f"[{group}]\n" + "".join(f"{name} = {target}\n" for name, target in entries.items())
    for group, entries in project["entry-points"].items()
)
with zipfile.ZipFile(directory / f"{stem}-py3-none-any.whl", "w") as wheel:
    for file in (root / "python/quorate").glob("*.*"):
        wheel.write(file, f"quorate/{file.name}")
    wheel.write(command, f"{stem}.data/scripts/quorate")
    info = f"{stem}.dist-info"
    for name in project["license-files"]:
        wheel.write(root / name, f"{info}/licenses/{name}")
    wheel.writestr(f"{info}/METADATA", f"Metadata-Version: 2.1\nName: {project['name']}\nVersion: {version}\n")
    wheel.writestr(f"{info}/WHEEL", "Wheel-Version: 1.0\nRoot-Is-Purelib: false\nTag: py3-none-any\n")
    wheel.writestr(f"{info}/entry_points.txt", entry_points)
    wheel.writestr(f"{info}/RECORD", "".join(f"{name},,\n" for name in [*wheel.namelist(), f"{info}/RECORD"]))
