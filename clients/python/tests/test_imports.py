"""The package's modules do not import each other in a cycle, not even for type annotations."""

import ast
import unittest
from collections.abc import Iterator
from graphlib import TopologicalSorter
from importlib.util import resolve_name
from pathlib import Path

ROOT = Path(__file__).parent.parent
MODULES = {
    ".".join(path.relative_to(ROOT).with_suffix("").parts).removesuffix(".__init__"): path
    for path in (ROOT / "synod").rglob("*.py")
}


def imports(path: Path) -> Iterator[str]:
    package = ".".join(path.parent.relative_to(ROOT).parts)
    for node in ast.walk(ast.parse(path.read_text("utf-8"))):
        if isinstance(node, ast.Import):
            yield from (alias.name for alias in node.names)
        elif isinstance(node, ast.ImportFrom):
            source = resolve_name("." * node.level + (node.module or ""), package)
            for alias in node.names:
                submodule = f"{source}.{alias.name}"
                yield submodule if submodule in MODULES else source


class Imports(unittest.TestCase):
    def test_there_is_no_cycle(self) -> None:
        graph = {name: set(imports(path)) for name, path in MODULES.items()}
        self.assertIn("synod.client", graph["synod"])
        # Raises a CycleError that names the modules.
        TopologicalSorter(graph).prepare()


if __name__ == "__main__":
    unittest.main()
