"""embed.py OUTPUT XTERM FILE...: writes a Swift file with the contents of the files, of xterm.js and of xterm.css.
XTERM is the folder with xterm's CommonJS modules. Debian has no bundle of them that runs in a browser."""
import base64
import os
import re
import sys

MAIN = "public/Terminal"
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
    """One script that defines `Terminal`."""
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
    # The style sheet begins with the licence.
    licence = read(f"{folder}/xterm.css").split("*/")[0] + "*/"
    entries = "".join(f'"{name}": function (exports, require) {{\n{text}\n}},\n' for name, text in sorted(modules.items()))
    return (f"{licence}\n(() => {{\nconst loaded = {{}}, modules = {{\n{entries}}};{LOADER}"
            f'window.Terminal = require("{MAIN}").Terminal;\n}})();\n')


def main():
    output, xterm, *paths = sys.argv[1:]
    if not os.path.exists(f"{xterm}/{MAIN}.js"):
        sys.exit(f"error: the dashboard needs xterm.js 3.8 in {xterm}; on Debian install it with: sudo make deps")
    files = {os.path.basename(path): read(path) for path in paths}
    files.update({"xterm.js": bundle(xterm), "xterm.css": read(f"{xterm}/xterm.css")})
    with open(output, "w") as file:
        file.write("/// Each file's content in Base64, by its name.\nlet embeddedFiles: [String: String] = [\n")
        for name, text in files.items():
            file.write(f'    "{name}": "{base64.b64encode(text.encode()).decode()}",\n')
        file.write("]\n")


main()
