import Primitives
import TestSupport
import Testing

@testable import Dockerfile

@Suite struct ParsingTests {
    private func run(_ text: String) throws -> RunStep? { try steps("FROM a\n" + text).first?.run }

    @Test func linesContinueAfterABackslash() throws {
        #expect(
            try run("RUN a \\\n  # a comment\n\n  && b \\  \n && c")?.arguments == ["/bin/sh", "-c", "a   && b  && c"])
    }

    @Test func twoBackslashesEndTheLine() throws {
        let found = try steps("FROM a\nRUN echo a\\\\\nRUN b \\\n c")
        #expect(found.map { $0.run?.arguments.last } == ["echo a\\\\", "b  c"])
    }

    @Test func theEscapeDirectiveChangesTheEscapeCharacter() throws {
        let file = "# escape=`\nFROM a\nRUN dir c:\\ `\n  x\nENV A=`$B"
        let found = try steps(file)
        #expect(found.first?.run?.arguments.last == "dir c:\\   x")
        #expect(found.last?.changes == [.environment(name: "A", value: "$B")])
        #expect(fault("# escape=x\nFROM a") == "Dockerfile:1:1: invalid ESCAPE \"x\": it must be \\ or `")
        #expect(fault("# escape=`\n# escape=`\nFROM a").contains("2:1: only one escape parser directive"))
    }

    @Test func theSyntaxDirectiveIsParsed() throws {
        let file = try ParsedDockerfile("#syntax=docker/dockerfile:1\n# escape=\\\nFROM a")
        #expect(file.directives.syntax == "docker/dockerfile:1")
    }

    @Test func commandsUseExecOrShellForm() throws {
        #expect(try run("RUN [\"a\", \"b\\u00fc\\n\"] # c")?.arguments == ["a", "bü\n"])
        #expect(try run("RUN [ -e x ] && y")?.arguments.last == "[ -e x ] && y")
        #expect(try steps("FROM a\nCMD [\"a\", \"b\"],")[0].changes == [.command(["a", "b"])])
        #expect(
            try steps("FROM a\nSHELL [\"/bin/bash\", \"-ec\"]\nRUN x")[1].run?.arguments == ["/bin/bash", "-ec", "x"])
    }

    @Test func heredocsAreScriptsOrInput() throws {
        #expect(try run("RUN <<EOF\na\n b\nEOF")?.arguments == ["/bin/sh", "-c", "a\n b\n"])
        #expect(try run("RUN <<-'EOF'\n\ta\n\tEOF")?.arguments.last == "a\n")
        let script = try run("RUN <<EOF\n#!/usr/bin/env python3\nprint(1)\nEOF")
        #expect(script?.arguments == ["/usr/bin/env", "python3", RunStep.scriptPath])
        #expect(script?.script == "#!/usr/bin/env python3\nprint(1)\n")
        #expect(try run("RUN cat <<A <<B > x\n1\nA\n2\nB")?.arguments.last == "cat <<A <<B > x\n1\nA\n2\nB")
        // The command after the marker reads the heredoc.
        #expect(try run("RUN <<EOF bash\nset -e\nEOF")?.arguments.last == "<<EOF bash\nset -e\nEOF")
        #expect(try run("RUN <<\"E F\"\na\nE F")?.arguments.last == "a\n")
        #expect(try run("RUN x $((1<<2))")?.arguments.last == "x $((1<<2))")
        #expect(fault("FROM a\nRUN <<EOF\nx") == "Dockerfile:2:1: unterminated heredoc: no line says EOF")
    }

    @Test func copyAcceptsHeredocs() throws {
        let found = try steps("FROM a\nARG X=1\nCOPY <<EOF <<\"RAW\" /etc/\nx=$X \"\\$X\"\nEOF\n$X\nRAW")
        #expect(
            found.last?.copy?.sources == [
                .text(name: "EOF", content: "x=1 \"$X\"\n"), .text(name: "RAW", content: "$X\n"),
            ])
    }

    @Test func optionsOfCopiesAreRead() throws {
        let copy = try #require(
            try steps(
                "FROM a\nWORKDIR /w\nCOPY --chown=1:2 --chmod=u=rwX,go=rX --link --parents --exclude=*.md a b/ c/"
            ).last?.copy)
        #expect(copy.sources == [.path("a"), .path("b/")] && copy.destination == "/w/c" && copy.endsInFolder)
        #expect(copy.owner == "1:2" && copy.mode == ModeChange("u=rwX,go=rX") && copy.keepsParents)
        #expect(copy.excludes == ["*.md"] && !copy.unpacksFiles)
        let add = try #require(try steps("FROM a\nADD --unpack=false https://x.org/a.tar b").last?.copy)
        #expect(add.sources == [.url("https://x.org/a.tar")] && !add.unpacksFiles && !add.unpacksDownloads)
        let git = try #require(try steps("FROM a\nADD --keep-git-dir https://x.org/a.git#v1:d b").last?.copy)
        #expect(git.sources == [.git("https://x.org/a.git#v1:d")] && git.keepsGitFolder && git.unpacksFiles)
    }

    @Test func mountsAreRead() throws {
        let run = try #require(
            try run(
                """
                RUN --mount=type=cache,target=/root/.cache,sharing=locked,uid=5 --mount=from=b,source=x,target=y,rw \\
                    --mount=type=secret,id=npm,env=TOKEN --mount=type=secret,id=k,target=/k,mode=0440,required \\
                    --mount=type=tmpfs,target=/t,size=1m --mount=type=ssh --network=none make
                """))
        let cache = CacheMount(
            id: "/root/.cache", sharing: .locked, isReadOnly: false, source: "/", mode: 0o755, user: 5, group: 0)
        func secret(_ id: String, _ variable: String?, _ mode: UInt32, isRequired: Bool) -> RunMount.Kind {
            .secret(SecretMount(id: id, isRequired: isRequired, variable: variable, mode: mode, user: 0, group: 0))
        }
        #expect(
            run.mounts == [
                RunMount(kind: .cache(cache), target: "/root/.cache"),
                RunMount(kind: .files(from: "b", path: "/x", isReadOnly: false), target: "/y"),
                RunMount(kind: secret("npm", "TOKEN", 0o400, isRequired: false), target: ""),
                RunMount(kind: secret("k", nil, 0o440, isRequired: true), target: "/k"),
                RunMount(kind: .memory(sizeBytes: 1 << 20), target: "/t"),
                RunMount(kind: .agent(id: "default", isRequired: false, user: 0), target: "/run/buildkit/ssh_agent.0"),
            ])
        #expect(run.network == .none && run.arguments.last == "make")
    }

    @Test func eachSSHMountGetsItsOwnSocketPath() throws {
        let mounts = try run("RUN --mount=type=ssh,id=a --mount=type=ssh,id=b --mount=type=ssh,target=/c x")?.mounts
        #expect(mounts?.map(\.target) == ["/run/buildkit/ssh_agent.0", "/run/buildkit/ssh_agent.1", "/c"])
    }

    @Test(arguments: [
        ("FROM", "1:1: FROM requires either one or three arguments"),
        ("FROM a AS 1x", "1:11: invalid name for build stage: \"1x\""),
        ("RUN x", "1:1: no build stage in current context"),
        ("FROM a\nCPY x y", "2:1: unknown instruction: CPY (did you mean COPY?)"),
        ("FROM a\nCOPY x", "2:1: COPY requires at least two arguments"),
        ("FROM a\nCOPY a b c", "2:10: when using COPY with more than one source file, the destination must be"),
        ("FROM a\nCOPY --form=b a b", "2:6: COPY has no option --form: it has --chmod, --chown"),
        ("FROM a\nCOPY --from=$x a b", "2:6: --from takes no variables"),
        ("FROM a\nCOPY https://x.org/a b", "2:6: source can't be a URL for COPY"),
        ("FROM a\nCOPY --chmod=9 a b", "2:6: --chmod=9 is not a mode"),
        ("FROM a\nADD --checksum=sha256:1 https://x.org/a b", "2:5: --checksum=sha256:1 is not sha256: and 64 digits"),
        ("FROM a\nENV a", "2:1: ENV must have two arguments"),
        ("FROM a\nENV a=1 b", "2:9: can't find = in \"b\""),
        ("FROM a\nENV a=${b:?no-b}", "2:7: failed to process \"${b:?no-b}\": b: no-b"),
        ("FROM a\nCMD [\"sleep\", 10]", "2:5: when using JSON array syntax, arrays must be comprised of strings only"),
        ("FROM a\nHEALTHCHECK CMD []", "2:1: missing command after HEALTHCHECK CMD"),
        ("FROM a\nSHELL /bin/sh", "2:1: SHELL requires the arguments to be in JSON form"),
        ("FROM a\nVOLUME /a $none", "2:11: VOLUME specified can not be an empty string: $none"),
        ("FROM a\nEXPOSE 80 x", "2:11: invalid containerPort: x"),
        ("FROM a\nEXPOSE x:80", "2:8: invalid containerPort: x:80"),
        ("FROM a\nHEALTHCHECK --interval=soon CMD x", "2:13: --interval=soon is not a time"),
        ("FROM a\nHEALTHCHECK x", "2:1: unknown type \"x\" in HEALTHCHECK"),
        ("FROM a\nONBUILD ONBUILD RUN x", "2:1: chaining ONBUILD"),
        ("FROM a\nONBUILD FROM b", "2:1: FROM isn't allowed as an ONBUILD trigger"),
        (
            "FROM a\nRUN --mount=type=cash,target=/x y",
            "2:5: --mount: type=cash is not one of bind, cache, secret, ssh, tmpfs"
        ),
        ("FROM a\nRUN --mount=target=/x,sharing=shared y", "2:5: --mount: sharing means nothing for type=bind"),
        ("FROM a\nRUN --security=none y", "2:5: --security=none is not one of sandbox, insecure"),
        ("FROM a\nRUN --device=nvidia.com/gpu=all,required y", "2:5: --device=nvidia.com/gpu=all,required is required"),
        ("FROM a\nRUN --device=nvidia.com/gpu=all y", "no error"),
        ("", "1:1: the Dockerfile cannot be empty"), ("# FROM a", "1:1: the file has no instructions"),
        ("ARG a=1", "1:1: the file has no FROM"),
    ])
    func errorsHaveTheirLineAndColumn(text: String, message: String) {
        #expect(fault(text).hasPrefix("Dockerfile:" + message) || fault(text).hasPrefix(message), "\(fault(text))")
    }

    @Test func lintWarningsAreReportedUnlessSkipped() throws {
        let text = "from a as Web\nMAINTAINER me\nWORKDIR x\nENV key v\nCMD a\nCMD b"
        let found = Set(try ParsedDockerfile(text).warnings.map(\.check))
        #expect(
            found == [
                "ConsistentInstructionCasing", "StageNameCasing", "MaintainerDeprecated", "WorkdirRelativePath",
                "LegacyKeyValueFormat", "SecretsUsedInArgOrEnv", "JSONArgsRecommended",
                "MultipleInstructionsDisallowed",
            ])
        #expect(try ParsedDockerfile("# check=skip=all\n" + text).warnings.isEmpty)
        #expect(try ParsedDockerfile("# check=skip=all;experimental=all\n" + text).warnings.isEmpty)
        #expect(
            fault("# check=skip=StageNameCasing;error=true\nFROM a\nMAINTAINER me")
                .hasPrefix("Dockerfile:3:1: MaintainerDeprecated: "))
    }

    @Test(arguments: [
        ("FROM a\nEXPOSE 80/TCP 53/udp", "ExposeProtoCasing: Defined protocol '80/TCP' in EXPOSE"),
        (
            "FROM --platform=linux/amd64 a",
            "FromPlatformFlagConstDisallowed: FROM --platform flag should not use constant"
        ),
        ("FROM --platform=linux/amd64 a AS build-amd64", ""),
        (
            "FROM --platform=${TARGETPLATFORM} a",
            "RedundantTargetPlatform: Setting platform to predefined ${TARGETPLATFORM}"
        ),
        ("FROM --platform=$BUILDPLATFORM a", ""),
        ("ARG VERSION=1\nFROM a:$VERSOIN", "UndefinedArgInFrom: FROM argument 'VERSOIN' is not declared (line 2)"),
        ("ARG V=1\nFROM a:$V$TARGETARCH", ""),
        ("ARG V\nFROM a:$V", "InvalidDefaultArgInFrom: Default value for ARG a:$V results in empty or invalid"),
        ("ARG V\nFROM a:1$V", ""), ("ARG V\nFROM a:${V:-2}", ""), ("FROM a AS b\nARG V\nFROM b", ""),
    ])
    func imagesPlatformsAndPortsAreChecked(text: String, warning: String) throws {
        let found = try plan(text) { $0.arguments = ["V": "7"] }.warnings.map(\.description)
        if warning.isEmpty {
            #expect(found.isEmpty)
        } else {
            #expect(found.contains { $0.hasPrefix(warning) }, "\(found)")
        }
        #expect(try plan("# check=skip=all\n" + text) { $0.arguments = ["V": "7"] }.warnings.isEmpty)
    }

    /// No input may cause a crash or a hang.
    @Test func damagedFilesAreReadOrRefused() throws {
        let text = """
            # escape=\\
            ARG A=1
            FROM a:${A:-x} AS b
            RUN --mount=type=cache,target=/c <<EOF
            x
            EOF
            COPY --from=b --chmod=u+x ["a", "b/"]
            ENV a="b c" d=${A%%*x} e=${A//a/b}
            HEALTHCHECK --interval=1s CMD x
            ONBUILD RUN y
            """
        try Fuzzing.play(rounds: 500) { random, _ in
            _ = fault(String(decoding: random.damaged(Array(text.utf8)), as: UTF8.self))
        }
    }
}
