"""Renders missing diagrams and deletes unused ones: `python -m tools.docs.draw mermaid.min.js`."""

import re
import shutil
import sys

from playwright.sync_api import sync_playwright

from tools.docs.diagrams import PICTURES, sources

_DRAW = """async ([id, source]) => {
  const spacing = {nodeSpacing: 24, rankSpacing: 36, padding: 10, subGraphTitleMargin: {top: 4, bottom: 8}};
  const font = {fontFamily: "sans-serif", themeVariables: {fontSize: "14px"}};
  mermaid.initialize({htmlLabels: false, flowchart: {htmlLabels: false, ...spacing}, ...font});
  return (await mermaid.render(id, source)).svg;
}"""


def _without_styles(svg: str) -> str:
    """Strip Mermaid's styles, because the site has its own, along with data that isn't rendered."""
    svg = re.sub(r'<style>.*?</style>| data-[a-z-]+="[^"]*"| style=";*"', "", svg, flags=re.DOTALL)
    svg = svg.replace("max-width:", "--width:", 1)
    return re.sub(r"(\.\d\d)\d+", r"\1", svg) + "\n"


def main(script: str) -> None:
    diagrams = sources()
    for unused in set(PICTURES.iterdir()) - diagrams.keys():
        unused.unlink()

    with sync_playwright() as playwright:
        page = playwright.chromium.launch(executable_path=shutil.which("chromium")).new_page()
        page.add_script_tag(path=script)
        for picture, source in diagrams.items():
            if not picture.exists():
                svg = page.evaluate(_DRAW, [picture.stem, source])
                picture.write_text(_without_styles(svg), encoding="utf-8")


if __name__ == "__main__":
    main(sys.argv[1])
