"""embed.py OUTPUT XTERM FILE...: writes a Swift file with the contents of the files, of xterm.js and of CodeMirror.
XTERM is the folder of the package node-xterm. Debian 12's has version 3.8 as CommonJS modules, which a browser cannot
load. Debian 13's has version 5 as one script, and the canvas add-on in the folder XTERM-addon-canvas."""
import base64
import os
import re
import sys

MAIN = "public/Terminal"
CODEMIRROR = "/usr/share/javascript/codemirror"
CODEMIRROR_MODES = ("yaml", "properties")
LOADER = """
function require(name) {
  if (!loaded[name]) modules[name](loaded[name] = {}, require);
  return loaded[name];
}
"""


def read(path):
    with open(path, encoding="utf-8") as file:
        return file.read()


def bundle(folder):
    """One script that defines `Terminal`, from the modules of version 3.8."""
    modules = {}

    def add(name):
        def link(match):
            return f'require("{add(os.path.normpath(os.path.join(os.path.dirname(name), match[1])))}")'

        if name not in modules:
            modules[name] = ""
            lines = [line.strip() for line in read(f"{folder}/{name}.js").split("\n") if not line.startswith("//# source")]
            modules[name] = re.sub(r"""require\(["'](\.[^"']*)["']\)""", link, "\n".join(lines))
        return name

    add(MAIN)
    entries = "".join(f'"{name}": function (exports, require) {{\n{text}\n}},\n' for name, text in sorted(modules.items()))
    return (f"(() => {{\nconst loaded = {{}}, modules = {{\n{entries}}};{LOADER}"
            f'window.Terminal = require("{MAIN}").Terminal;\n}})();\n')


def xterm_files(folder: str) -> dict[str, str]:
    """The contents of xterm.js and xterm.css. Tests/harness/browser.py calls it too."""
    folder = os.path.normpath(folder)
    # Version 5's own renderer needs inline styles, which the dashboard's Content-Security-Policy forbids.
    scripts, css = [f"{folder}/lib/xterm.js", f"{folder}-addon-canvas/lib/xterm-addon-canvas.js"], f"{folder}/css/xterm.css"
    if os.path.exists(f"{folder}/lib/{MAIN}.js"):
        script, style = bundle(f"{folder}/lib"), read(f"{folder}/lib/xterm.css")
    elif all(map(os.path.exists, [*scripts, css])):
        script = re.sub(r"^//# sourceMappingURL=.*", "", "\n".join(map(read, scripts)), flags=re.MULTILINE)
        style = read(css)
    else:
        sys.exit(f"error: the dashboard needs xterm.js 3.8, or 5 with its canvas add-on: install the package node-xterm, or unpack "
                 f"npm's xterm@5.3.0 in {folder} and xterm-addon-canvas@0.5.0 in {folder}-addon-canvas")
    # The style sheet begins with the licence.
    return {"xterm.js": style.split("*/")[0] + "*/\n" + script, "xterm.css": style}


def codemirror_files() -> dict[str, str]:
    """The contents of codemirror.js, with its modes, and of codemirror.css."""
    scripts = [f"{CODEMIRROR}/lib/codemirror.js", *(f"{CODEMIRROR}/mode/{mode}/{mode}.js" for mode in CODEMIRROR_MODES)]
    if not all(map(os.path.exists, scripts)):
        sys.exit("error: the dashboard needs CodeMirror 5: install the package libjs-codemirror, or unpack npm's "
                 f"codemirror@5 in {CODEMIRROR}")
    return {"codemirror.js": "\n".join(map(read, scripts)), "codemirror.css": read(f"{CODEMIRROR}/lib/codemirror.css")}


def main():
    output, xterm, *paths = sys.argv[1:]
    files = {os.path.basename(path): read(path) for path in paths} | xterm_files(xterm) | codemirror_files()
    with open(output, "w") as file:
        file.write("/// Each file's content in Base64, by its name.\nlet embeddedFiles: [String: String] = [\n")
        for name, text in files.items():
            file.write(f'    "{name}": "{base64.b64encode(text.encode()).decode()}",\n')
        file.write("]\n")


if __name__ == "__main__":
    main()
