#!/usr/bin/env python3
"""help.py HELP VERSION FOLDER: writes manual pages and completions for bash, zsh and fish into FOLDER.

HELP is what a program prints for --experimental-dump-help: all that its own --help says, as JSON. So there is one text for both.
reference.py writes the same text as Markdown.
"""
import json
import os
import re
import sys
import time

# Of commands' arguments, by their names: what prints the possible ones, one a line. They are asked for when somebody types.
LISTS = {
    "container": "ps --all --format '{{.Names}}'",
    "service": "service ls --format '{{.Name}}'",
    "node": "node ls --format '{{.Hostname}}'",
    "image": "image ls --format '{{.Repository}}:{{.Tag}}'",
    "network": "network ls --format '{{.Name}}'",
    "volume": "volume ls --format '{{.Name}}'",
    "config": "config ls --format '{{.Name}}'",
    "secret": "secret ls --format '{{.Name}}'",
    "stack": "stack ls --format '{{.Name}}'",
}
# Where an argument's own name does not say what it is.
NAMED_AFTER_GROUP = {"name", "names"}
WORDS = {"run": "image", "create": "image", "exec": "container", "top": "container"}
SYNOPSES = {
    "run": "IMAGE [COMMAND] [ARGUMENT ...]", "create": "IMAGE [COMMAND] [ARGUMENT ...]",
    "exec": "CONTAINER COMMAND [ARGUMENT ...]", "top": "CONTAINER [OPTION ...]",
    "stack run": "SERVICE [COMMAND] [ARGUMENT ...]",
}
SECTIONS = {"swarmd": "8"}
FILES = {
    "swarmd": [
        ("/etc/swarm/swarmd.conf", "what its systemd service starts it with"),
        ("/var/lib/swarm", "the node's state: images, volumes, containers and, on a manager, the cluster's log"),
        ("/run/swarm/swarm.sock", "where it answers; for root and the group swarm"),
    ]
}


def choices(argument):
    """The kind of an argument with a closed set of values, such as "one-of:worker,manager"; nothing for others."""
    values = (argument.get("completionKind") or {}).get("list", {}).get("values") or argument.get("allValues")
    return "one-of:" + ",".join(values) if values else ""


class Command:
    """A command with its names from the program's on, and the commands below it."""

    def __init__(self, data, above=()):
        self.path = (*above, data["commandName"])
        self.aliases = data.get("aliases") or []
        self.abstract = data.get("abstract") or ""
        self.discussion = data.get("discussion") or ""
        self.commands = [
            Command(part, self.path) for part in data.get("subcommands") or []
            if part.get("shouldDisplay", True) and part["commandName"] != "help"
        ]
        arguments = [part for part in data.get("arguments") or [] if part.get("shouldDisplay", True)]
        self.options = [Option(part) for part in arguments if part["kind"] != "positional"]
        self.words = [part for part in arguments if part["kind"] == "positional"]

    def all(self):
        yield self
        for command in self.commands:
            yield from command.all()

    def verb(self):
        """Its key in WORDS and SYNOPSES."""
        grouped = " ".join(self.path[-2:])
        return grouped if grouped in SYNOPSES else self.path[-1]

    def kind(self):
        """What its first argument is: a key of LISTS, "file", its choices, or nothing."""
        if not self.words:
            return ""
        word = self.words[0]
        if choices(word):
            return choices(word)
        name = (word.get("valueName") or "").split("=")[0].split("-")[0]
        if name in ("words", "command"):
            return WORDS.get(self.verb(), "")
        if name in NAMED_AFTER_GROUP and len(self.path) > 2:
            return self.path[1] if self.path[1] in LISTS and self.path[-1] != "create" else ""
        single = name[:-1] if name.endswith("s") else name
        return single if single in LISTS or single == "file" else ""


class Option:
    def __init__(self, data):
        self.names = [{"long": "--", "short": "-"}.get(name["kind"], "-") + name["name"] for name in data["names"]]
        self.value = (data.get("valueName") or "value") if data["kind"] == "option" else ""
        self.help = (data.get("abstract") or "").strip()
        self.default = data.get("defaultValue") or ""
        self.section = data.get("sectionTitle") or ""
        self.repeats = data.get("isRepeating", False)
        self.choices = choices(data)

    @property
    def kind(self):
        """What its value is, as Command.kind."""
        if self.choices:
            return self.choices
        if self.value in ("file", "path") or self.names[-1] in ("--env-file", "--compose-file", "--file"):
            return "file"
        return self.value if self.value in LISTS else ""


# --- manual pages ------------------------------------------------------------------------------------------------------


def escaped(text):
    text = text.replace("\\", "\\e").replace("-", "\\-").replace("`", "")
    return re.sub(r"^([.'])", r"\\&\1", text, flags=re.M)


def prose(text):
    """The text of a command's help: paragraphs, headings in capitals, and what is to stay as it is, which is indented."""
    lines, verbatim = [], False
    for line in text.rstrip().split("\n"):
        heading = re.fullmatch(r"([A-Z][A-Z ]+):?(?: (.*))?", line)
        is_kept = line.startswith(" ")
        if verbatim and not is_kept and line:
            lines.append(".EE\n.RE")
            verbatim = False
        if heading:
            lines.append(f".SH {heading[1]}")
            if heading[2]:
                lines.append(f".RS 4\n.EX\n{escaped(heading[2])}\n.EE\n.RE")
        elif is_kept:
            if not verbatim:
                lines.append(".RS 4\n.EX")
                verbatim = True
            lines.append(escaped(line[2:] if line.startswith("  ") else line[1:]))
        elif not line:
            lines.append("" if verbatim else ".PP")
        else:
            lines.append(escaped(line))
    if verbatim:
        lines.append(".EE\n.RE")
    return "\n".join(lines)


def usage(command):
    """What follows the command's name."""
    parts = ["[OPTIONS]"] if command.options else []
    for word in command.words:
        if word.get("valueName") == "words" and command.verb() in SYNOPSES:
            parts.append(SYNOPSES[command.verb()])
            continue
        text = (word.get("valueName") or "argument").upper() + (" ..." if word.get("isRepeating") else "")
        parts.append(f"[{text}]" if word.get("isOptional") else text)
    if command.commands:
        parts.append("COMMAND")
    return " ".join(parts)


def synopsis(command):
    return f".B {escaped(' '.join(command.path))}\n{escaped(usage(command))}"


def page(command, section, version, date):
    """As man(7) has it."""
    name = "-".join(command.path)
    lines = [
        f'.TH "{escaped(name.upper())}" {section} "{date}" "swarm {version}" "swarm"', ".SH NAME",
        f"{escaped(name)} \\- {escaped(command.abstract.rstrip('.'))}", ".SH SYNOPSIS", synopsis(command),
    ]
    if command.discussion:
        text = prose(command.discussion)
        # Some begin with a heading.
        lines += [text] if text.startswith(".SH") else [".SH DESCRIPTION", text]
    for title, rows in (("ARGUMENTS", command.words), ("COMMANDS", command.commands)):
        if title == "ARGUMENTS":
            rows = [((word.get("valueName") or "").upper(), word["abstract"]) for word in rows if word.get("abstract")]
        else:
            rows = [(", ".join([part.path[-1], *part.aliases]), part.abstract) for part in rows]
        if rows:
            lines.append(f".SH {title}")
            lines += [f".TP\n.B {escaped(key)}\n{escaped(text)}" for key, text in rows]
    if command.options:
        lines.append(".SH OPTIONS")
        for option in command.options:
            names = ", ".join(f"\\fB{escaped(name)}\\fR" for name in option.names)
            value = f" \\fI{escaped(option.value)}\\fR" if option.value else ""
            rest = f" (default: {option.default})" if option.default and option.value else ""
            lines.append(f".TP\n{names}{value}\n{escaped(option.help + rest) or '.'}")
    for title, rows in (("FILES", FILES.get(name)),):
        if rows:
            lines.append(f".SH {title}")
            lines += [f".TP\n.I {escaped(key)}\n{escaped(text)}" for key, text in rows]
    others = ["-".join(command.path[:-1])] if len(command.path) > 1 else []
    others += ["-".join(part.path) for part in command.commands]
    if len(command.path) == 1:
        others.append("swarmd" if name == "swarmctl" else "swarmctl")
    lines += [".SH SEE ALSO", ",\n".join(f".BR {escaped(other)} ({SECTIONS.get(other, '1')})" for other in others)
              .replace(",\n", " ,\n")]
    return "\n".join(lines) + "\n"


# --- completions -------------------------------------------------------------------------------------------------------


def quoted(text):
    return "'" + text.replace("'", "'\\''") + "'"


def cases(command, entry):
    """For each command: what stands below it, its options, which of them have a value, and what its arguments are."""
    lines = []
    for part in command.all():
        below = [entry(name, other.abstract) for other in part.commands for name in [other.path[-1], *other.aliases]]
        flags = [entry(name, option.help) for option in part.options for name in option.names]
        valued = [f"{name}={option.kind}" for option in part.options if option.value for name in option.names]
        lines += [
            f"    {quoted(' '.join(part.path))})", f"        below=({' '.join(below)})", f"        flags=({' '.join(flags)})",
            f"        valued={quoted(' ' + ' '.join(valued) + ' ')} kind={quoted(part.kind())} ;;",
        ]
    return "\n".join(lines)


# What bash and zsh have in common. Both go through the words before the cursor: what is a command leads on, and an option's value
# is none.
SHELL = """_PROGRAM_list() {
    case $1 in
    one-of:*) echo "${1#*:}" | tr , '\\n' ;;
{LISTS}
    esac
}
_PROGRAM_command() {
    case $1 in
{CASES}
    esac
}
_PROGRAM() {
    {ARRAYS}
    local at=PROGRAM word skip= valued kind value
    _PROGRAM_command "$at"
    for word in "${words[@]:1:{COUNT}}"; do
        if [ -n "$skip" ]; then
            # Bash splits --option=value into three words.
            [ "$word" = "=" ] || skip=
            continue
        fi
        case $word in
        -*=*) ;;
        -*) case $valued in *" $word="*) skip=yes value=$word ;; esac ;;
        *) if {BELOW}; then at="$at $word" && _PROGRAM_command "$at"; fi ;;
        esac
    done
    if [ -n "$skip" ]; then
        value=${valued#*" $value="}
        kind=${value%% *}"""


def shell(command, entry, **parts):
    program = command.path[0]
    text = SHELL.replace("PROGRAM", program)
    lists = "\n".join(f"    {kind}) {program} {words} 2>/dev/null ;;" for kind, words in LISTS.items())
    # The long ones last: whatever is in them stays.
    for name, part in {**parts, "LISTS": lists, "CASES": cases(command, entry)}.items():
        text = text.replace("{" + name + "}", part)
    return text


def bash(command):
    text = shell(
        command, lambda name, _: name, COUNT="$((COMP_CWORD - 1))", BELOW='[[ " ${below[*]} " == *" $word "* ]]',
        ARRAYS='local words=("${COMP_WORDS[@]}") cur=${COMP_WORDS[COMP_CWORD]} below flags')
    return ("# Completions of PROGRAM for bash, made from its --help.\n" + text + """
    elif [[ $cur == -* ]]; then
        COMPREPLY=($(compgen -W "${flags[*]}" -- "$cur"))
        return
    elif [ ${#below[@]} -gt 0 ]; then
        COMPREPLY=($(compgen -W "${below[*]}" -- "$cur"))
        return
    fi
    [ "$cur" != "=" ] || cur=
    case $kind in
    file)
        compopt -o filenames
        COMPREPLY=($(compgen -f -- "$cur"))
        ;;
    ?*) COMPREPLY=($(compgen -W "$(_PROGRAM_list "$kind")" -- "$cur")) ;;
    esac
}
complete -F _PROGRAM PROGRAM
""").replace("PROGRAM", command.path[0])


def zsh(command):
    def entry(name, text):
        return quoted(name.replace(":", "\\:") + ":" + text.split("\n")[0])

    text = shell(
        command, entry, COUNT="$((CURRENT - 2))", BELOW='[[ -n ${below[(r)$word:*]} ]]',
        ARRAYS="emulate -L zsh\n    local -a below flags found")
    return ("#compdef PROGRAM\n# Completions of PROGRAM for zsh, made from its --help.\n" + text + """
    elif [[ ${words[CURRENT]} == -* ]]; then
        _describe -o option flags
        return
    elif (( ${#below} )); then
        _describe command below
        return
    fi
    case $kind in
    file) _files ;;
    ?*)
        found=("${(@f)$(_PROGRAM_list "$kind")}")
        compadd -a found
        ;;
    esac
}
_PROGRAM "$@"
""").replace("PROGRAM", command.path[0])


def fish(command):
    program = command.path[0]
    lines = [
        f"# Completions of {program} for fish; made from its --help.",
        f"function __{program}_list\n    switch $argv[1]",
        "        case 'one-of:*'\n            string replace one-of: '' $argv[1] | string split ,",
        *[f"        case {kind}\n            {program} {text} 2>/dev/null" for kind, text in LISTS.items()],
        "    end\nend",
        "# Whether the command on the line is this one.",
        f"function __{program}_at",
        "    set -l at (commandline -opc)[1]",
        "    set -l skip",
        "    for word in (commandline -opc)[2..]",
        "        if test -n \"$skip\"",
        "            set skip",
        "        else if string match -q -- '-*' $word",
        f"            contains -- \"$at $word\" $__{program}_valued; and set skip yes",
        f"        else if contains -- \"$at $word\" $__{program}_commands",
        "            set at \"$at $word\"",
        "        end",
        "    end",
        "    test \"$at\" = \"$argv\"",
        "end",
    ]
    parts = list(command.all())
    known = [" ".join([*part.path[:-1], name]) for part in parts[1:] for name in [part.path[-1], *part.aliases]]
    valued = [f"{' '.join(part.path)} {name}" for part in parts for option in part.options if option.value
              for name in option.names]
    lines.append(f"set -g __{program}_commands {' '.join(map(quoted, known))}")
    lines.append(f"set -g __{program}_valued {' '.join(map(quoted, valued))}")
    lines.append(f"complete -c {program} -f")
    for part in parts:
        begin = f"complete -c {program} -n {quoted(f'__{program}_at ' + ' '.join(part.path))}"
        for other in part.commands:
            for name in [other.path[-1], *other.aliases]:
                lines.append(f"{begin} -a {name} -d {quoted(other.abstract)}")
        for option in part.options:
            names = " ".join(f"-l {name[2:]}" if name.startswith("--") else f"-s {name[1:]}" for name in option.names)
            kind = option.kind
            value = " -r -F" if kind == "file" else f" -x -a '(__{program}_list {kind})'" if kind else " -x" if option.value else ""
            lines.append(f"{begin} {names}{value} -d {quoted(option.help)}")
        kind = part.kind()
        if kind == "file":
            lines.append(f"{begin} -F")
        elif kind:
            lines.append(f"{begin} -a '(__{program}_list {kind})'")
    return "\n".join(lines) + "\n"


def main():
    source, version, folder = sys.argv[1:]
    with open(source, encoding="utf-8") as file:
        command = Command(json.load(file)["command"])
    program = command.path[0]
    date = time.strftime("%Y-%m-%d", time.gmtime(int(os.environ.get("SOURCE_DATE_EPOCH", time.time()))))
    section = SECTIONS.get(program, "1")
    texts = {f"{'-'.join(part.path)}.{section}": page(part, section, version, date) for part in command.all()}
    texts |= {f"{program}.{shell.__name__}": shell(command) for shell in (bash, zsh, fish)}
    for name, text in texts.items():
        with open(os.path.join(folder, name), "w", encoding="utf-8") as file:
            file.write(text)


if __name__ == "__main__":
    main()
