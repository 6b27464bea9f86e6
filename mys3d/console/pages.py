"""All pages of the console.        Floor: web. Called by: routes.

Importing the files beside this one fills the table of `frame`: a new page is a new file, and nothing lists it.
"""

from importlib import import_module
from pathlib import Path

for _path in sorted(Path(__file__).parent.glob("*.py")):
    if _path.stem != "__init__" and _path != Path(__file__):
        import_module(f"mys3d.console.{_path.stem}")
