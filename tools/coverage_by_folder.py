"""Print Ottla's branch coverage by directory, from the data that `make coverage` collected."""

from collections import Counter
from pathlib import Path
from typing import Final

from coverage import Coverage

_SOURCE: Final = Path(__file__).parents[1] / "src/ottla"
_SPLIT: Final = (Path(), Path("server"), Path("server/core"), Path("client"), Path("protocol"))
"""The directories that are broken down into one row per subdirectory."""


def main() -> None:
    coverage = Coverage()
    coverage.combine()
    coverage.save()

    branches = Counter[str]()
    taken = Counter[str]()
    for file in coverage.get_data().measured_files():
        if Path(file).is_relative_to(_SOURCE):
            for total, covered in coverage.branch_stats(file).values():
                for row in (_folder(Path(file).relative_to(_SOURCE)), "all"):
                    branches[row] += total
                    taken[row] += covered

    print(f"{'Folder':28}{'Branches':>9}{'Missed':>8}{'Covered':>9}")
    for row in sorted(branches, key=lambda row: (row == "all", row)):
        print(f"{row:28}{branches[row]:9,}{branches[row] - taken[row]:8,}{taken[row] / branches[row]:9.0%}")
    print("\nTo see the missed lines: .venv/bin/coverage html -d build/coverage/html")


def _folder(file: Path) -> str:
    return str(next(folder for folder in file.parents if folder.parent in _SPLIT)).replace(".", "top level")


if __name__ == "__main__":
    main()
