# The hooks use the versions of the tools in constraints.txt, like `make check`.
repos:
  - repo: local
    hooks:
      - id: lint
        name: ruff and import contracts
        entry: make lint
        language: system
        types_or: [python, toml]
        pass_filenames: false
      - id: types
        name: mypy
        entry: make types
        language: system
        types: [python]
        pass_filenames: false
