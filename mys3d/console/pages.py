"""All pages of the console.

Importing the modules of all subpackages fills the table of `frame`: a new page is a new file, and nothing lists it.
"""

from importlib import import_module
from pathlib import Path

for _path in sorted(Path(__file__).parent.glob("*/[!_]*.py")):
    import_module(f"mys3d.console.{_path.parent.name}.{_path.stem}")
