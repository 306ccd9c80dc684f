#!/usr/bin/python3 -B
"""website.py TOOLS FOLDER: builds the manual as a site in FOLDER, with the Zensical in TOOLS. `make docs` calls it.

The navigation is the list in docs/README.md. A file outside of docs becomes a page below `source` if a page links
to it, so the site needs no address of the repository.
"""

import json
import os
import re
import shutil
import subprocess
import sys
import tempfile
from pathlib import Path

HERE = Path(__file__).resolve().parent
ROOT = HERE.parents[1]
DOCS = ROOT / "docs"
# Code comes first, because brackets in it are no links.
CODE_OR_LINK = re.compile(r"(?s:^```.*?^```)|`[^`\n]*`|\]\((?![a-z]+:)([^)#\s]+)(#[^)\s]*)?\)", re.M)
NOT_SEARCHED = "---\nsearch:\n  exclude: true\n---\n\n"


def target_of(link: str, page: Path) -> Path:
    target = (page.parent / link).resolve()
    return target / "README.md" if (target / "README.md").is_file() else target


def staged_name(file: Path) -> Path:
    """Returns the file's path among the site's sources."""
    if file.is_relative_to(DOCS):
        return file.relative_to(DOCS)
    # The generator would skip a name that begins with a dot.
    name = Path("source", *(part.lstrip(".") for part in file.relative_to(ROOT).parts))
    return name if name.suffix in (".md", ".png") else name.with_name(f"{name.name}.md")


def markdown_of(file: Path) -> str:
    if file.suffix == ".md":
        return file.read_text(encoding="utf-8")
    title = f"# {file.relative_to(ROOT)}\n\n"
    if file.is_dir():
        return title + "".join(f"- `{entry.name}`\n" for entry in sorted(file.iterdir()))
    return f"{title}````{file.suffix[1:]}\n{file.read_text(encoding='utf-8')}\n````\n"


def stage(file: Path, folder: Path) -> None:
    """Writes the file and all that it links to into the site's sources."""
    staged = folder / staged_name(file)
    if staged.exists():
        return
    staged.parent.mkdir(parents=True, exist_ok=True)
    if file.suffix == ".png":
        shutil.copy(file, staged)
        return
    targets: list[Path] = []

    def relinked(found: re.Match[str]) -> str:
        if found[1] is None:
            return found[0]
        targets.append(target_of(found[1], file))
        return f"]({os.path.relpath(folder / staged_name(targets[-1]), staged.parent)}{found[2] or ''})"

    text = markdown_of(file)
    text = CODE_OR_LINK.sub(relinked, text) if file.suffix == ".md" else text
    staged.write_text(text if file.is_relative_to(DOCS) else NOT_SEARCHED + text, encoding="utf-8")
    for target in targets:
        stage(target, folder)


def navigation() -> str:
    """Returns the index's headings with the pages below them, in TOML. A page is listed once, under its own title."""
    index = DOCS / "README.md"
    listed = {index}
    sections = ['"README.md"']
    for title, body in re.findall(r"^## (.+)\n((?:(?!## ).*\n)*)", index.read_text(encoding="utf-8"), flags=re.M):
        linked = dict.fromkeys(target_of(found[1], index) for found in CODE_OR_LINK.finditer(body) if found[1])
        pages = [page for page in linked if page.suffix == ".md" and page not in listed]
        listed.update(pages)
        if pages:
            sections.append(f"{{{json.dumps(title)} = {json.dumps([str(staged_name(page)) for page in pages])}}}")
    return f"[{', '.join(sections)}]"


def main() -> None:
    if len(sys.argv) != 3:
        sys.exit("usage: website.py TOOLS FOLDER")
    tools, site = (Path(argument).resolve() for argument in sys.argv[1:])
    with tempfile.TemporaryDirectory() as name:
        work = Path(name)
        stage(DOCS / "README.md", work / "docs")
        shutil.copy(HERE / "site.css", work / "docs")
        settings = (HERE / "zensical.toml").read_text().replace("nav = []", f"nav = {navigation()}")
        (work / "zensical.toml").write_text(settings)
        build = [sys.executable, "-m", "zensical", "build", "--strict"]
        if subprocess.run(build, cwd=work, env=os.environ | {"PYTHONPATH": str(tools)}, check=False).returncode != 0:
            sys.exit("website.py: Zensical cannot build the site. `make lint` lists the links that lead nowhere")
        shutil.rmtree(site, ignore_errors=True)
        shutil.copytree(work / "site", site)


if __name__ == "__main__":
    main()
