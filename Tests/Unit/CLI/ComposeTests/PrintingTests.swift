import ClusterModel
import Compose
import Testing

/// The output of `stack config`.
@Suite struct PrintingTests {
    private func printed(
        _ text: String, environment: [String: String] = [:], files: [String: String] = [:]
    ) throws -> (lines: [String], warnings: [String]) {
        let merged = try loader(environment: environment, files: files).merge(composeFiles([text]))
        return (merged.text.split(separator: "\n").map(String.init), merged.warnings.map(\.description))
    }

    @Test func variablesCanBeKeptThroughAMerge() throws {
        let first = """
            services:
              web:
                image: web:${TAG:?is needed}
                command: echo $$HOME $A
                env_file: ${FOLDER}/a.env
                volumes: ["${DATA:-/srv}:/data", "${LOGS:-/srv}:/logs"]
              tool: {image: tool, profiles: ["${PROFILE:-debug}"]}
            """
        let second = "services: {web: {volumes: ['${OTHER:-/mnt}:/data'], deploy: {replicas: '${COUNT}'}}}"
        let merged = try loader(environment: ["A": "a"]).mergeKeepingVariables(composeFiles([first, second]))
        let kept = [
            "web:${TAG:?is needed}", "echo $$HOME $A", "${FOLDER}/a.env", "${OTHER:-/mnt}:/data", "${LOGS:-/srv}:/logs",
            "${COUNT}",
        ]
        for value in kept { #expect(merged.text.contains("\"\(value)\"\n"), "\(merged.text)") }
        #expect(!merged.text.contains("DATA") && !merged.text.contains("tool") && merged.warnings.isEmpty)
    }

    /// Docker rejects a number where it expects a string, and the reverse.
    @Test func valuesAreQuotedAsDockerTakesThem() throws {
        let text = """
            version: 3.8
            services:
              web:
                image: web
                restart: no
                user: 1000
                read_only: yes
                environment: {PORT: "${PORT}", ON: yes, EMPTY: "${NONE}", N: 010}
                labels: {tty: true}
                deploy: {replicas: "${COUNT}", resources: {limits: {cpus: 0.5, memory: 64M, pids: 9}}}
                ports: [{target: "80", published: "${PORT}", mode: host}, 81]
                secrets: [{source: s, mode: 0440}]
                ulimits: {nofile: "${COUNT}"}
            secrets: {s: {environment: PORT}}
            """
        let (lines, _) = try printed(text, environment: ["PORT": "8080", "COUNT": "3", "NONE": ""])
        for line in [
            "version: \"3.8\"", "    restart: \"no\"", "    user: \"1000\"", "    read_only: true",
            "      PORT: \"8080\"", "      \"ON\": \"yes\"", "      EMPTY: \"\"", "      \"N\": \"010\"",
            "      tty: \"true\"", "      replicas: 3", "          cpus: \"0.5\"", "          memory: \"64M\"",
            "          pids: 9", "    - target: 80", "      published: 8080", "      mode: host", "    - 81",
            "      mode: 0440", "      nofile: 3",
        ] {
            #expect(lines.contains(line), "\(line) in \(lines)")
        }
    }

    /// The output means the same on another machine, and Docker's client can read it.
    @Test func inheritedVariablesAndComposeOnlySyntaxAreExpanded() throws {
        let text = """
            services:
              web:
                image: web
                environment: [COLOUR, GONE]
                build: {args: [COLOUR]}
                post_start: [{command: a, environment: {COLOUR: }}]
                extra_hosts: {api: [10.7.0.1, "::1"], db: 10.7.0.3}
                deploy: {restart_policy: {condition: always}}
            """
        let (lines, warnings) = try printed(text, environment: ["COLOUR": "red"])
        for line in [
            "    - \"COLOUR=red\"", "    - GONE", "      - \"COLOUR=red\"", "        COLOUR: \"red\"",
            "    - \"api:10.7.0.1\"", "    - \"api:::1\"", "    - \"db:10.7.0.3\"", "        condition: any",
        ] {
            #expect(lines.contains(line), "\(line) in \(lines)")
        }
        #expect(warnings.count == 1 && warnings[0].contains("GONE has no value"), "\(warnings)")
        let container = try #require(try load(text).services.first).spec.task.container
        #expect(container.hosts == ["10.7.0.1 api", "::1 api", "10.7.0.3 db"])
    }

    /// An override file that is incomplete on its own is printed, with warnings about the missing parts.
    @Test func anIncompleteFileIsPrintedWithWarnings() throws {
        let text = """
            services:
              web:
                volumes: ["data:/data", "./here:/here"]
                networks: [back]
                configs: [c, other]
                env_file: none.env
            configs: {c: {file: ./none.conf}}
            """
        let (lines, warnings) = try printed(text)
        #expect(lines.contains("    - \"/srv/stack/here:/here\"") && lines.contains("    file: /srv/stack/none.conf"))
        #expect(
            warnings == [
                "compose.yml:7: configs.c.file names none.conf, which cannot be read: no such file",
                "compose.yml:2: services.web.image is missing; every service needs one",
                "compose.yml:3: services.web.volumes[0] names the volume \"data\", which is not declared under volumes",
                "compose.yml:4: services.web.networks[0]: the network \"back\" is not declared under networks",
                "compose.yml:5: services.web.configs[1] names the config \"other\", which is not declared under configs",
                "compose.yml:6: services.web.env_file names none.env, which cannot be read: no such file",
            ])
        #expect(fault(text).hasPrefix("compose.yml:7:21: configs.c.file names none.conf"))
    }

    @Test func configReportsTheSameWarningsAndErrorsAsADeployment() throws {
        let text = webFile("enviroment: {A: 1}\nhostname: $NONE\nlogging: {options: {colour: a}}")
        let warnings = try printed(text).warnings
        #expect(try warnings.starts(with: load(text).warnings.map(\.description)))
        #expect(warnings.last?.hasPrefix("compose.yml:6: services.web.logging.options.colour: the log option") == true)
        #expect(warnings.count == 3)
        #expect(fault("services: {web: {image: a, tty: maybe}}").contains("tty must be true or false"))
        #expect(throws: ComposeError.self) { try printed("services: {web: {image: a, tty: maybe}}") }
    }
}
