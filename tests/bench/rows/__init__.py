"""All rows: each module of this folder has a list ROWS. Those of `replicated` come first, because they warm Kafka for the others."""
import importlib
import pkgutil

_modules = sorted((module.name for module in pkgutil.iter_modules(__path__)), key=lambda name: (name != "replicated", name))
ROWS = [row for name in _modules for row in importlib.import_module(f"rows.{name}").ROWS]
