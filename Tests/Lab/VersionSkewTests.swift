import Foundation
import Testing

/// `swarmctl` and `swarmd` of different versions: during an upgrade, and on users' own machines.
@Suite(.serialized, .enabled(if: getuid() == 0, "a lab needs root")) struct VersionSkewTests {
    @Test(
        .enabled(if: !Release.all.isEmpty, "there are no programs of earlier commits: make old-releases"),
        arguments: Release.all)
    func everydayCommandsWorkWithOlderDaemonsAndClients(release: Release) throws {
        let programs = try release.unpack()
        let lab = try Lab(name: "skew", number: 42, managers: 1, workers: 0, release: programs)
        defer { try? lab.down() }
        try lab.importImage()
        // The first version has no plain containers, and its `swarmctl` no `ps`.
        let isFirst = try lab.on("n1", "info", "--format", "{{.ServerVersion}}") == "0.1.0"
        let containers = isFirst ? "" : Self.containerCommands
        let today = Self.clusterCommands + Self.listCommands + containers + Self.removeCommands
        #expect(try failures(of: "\(Lab.programs)/swarmctl", today, in: lab) == "")
        try lab.lab("kill", "n1")
        try lab.lab(
            "start", "--swarmd", "\(Lab.programs)/swarmd", "--container-init", "\(Lab.programs)/container-init", "n1")
        try lab.waitUntilReady("n1")
        let then = Self.clusterCommands + (isFirst ? "" : Self.listCommands) + containers + Self.removeCommands
        #expect(try failures(of: "\(programs)/swarmctl", then, in: lab) == "")
    }

    /// Runs the commands, and returns those that failed or whose output lacks the expected word.
    private func failures(of program: String, _ commands: String, in lab: Lab) throws -> String {
        let folder = "\(lab.folder)/skew"
        try FileManager.default.createDirectory(atPath: folder, withIntermediateDirectories: true)
        try Self.stack.write(toFile: "\(folder)/stack.yml", atomically: true, encoding: .utf8)
        let script = """
            program=$1 stack=$2
            try() {
                word=$1; shift
                output=$("$program" "$@" 2>&1 </dev/null) || { echo "$*: exit $?: $output"; return; }
                case $output in *"$word"*) ;; *) echo "$*: no $word in: $output" ;; esac
            }
            \(commands)
            """
        let result = try lab.exec("n1", ["sh", "-c", script, "sh", program, "\(folder)/stack.yml"])
        return result.output + result.errors
    }

    private static let stack = """
        services:
          main: {image: "box:1", command: sleep 1000, init: true, stop_grace_period: 0s, networks: [own]}
        networks: {own: {}}

        """

    private static let clusterCommands = """
        try n1 node ls
        try n1 node inspect n1
        try n1 info
        try Client version
        try box image ls
        try "" volume ls
        try "" secret ls
        try "" service create --no-resolve-image --stop-grace-period 0s --name web box:1 sleep 1000
        try web service ls
        try Running service ps web
        try box:1 service inspect web
        try "" service update --no-resolve-image --env-add STEP=1 web
        try STEP=1 service inspect web
        try "" service scale web=2
        try 2/2 service ls
        try "" service logs web
        try "" stack deploy --resolve-image never --compose-file $stack shop
        try shop stack ls
        try shop_main stack services shop
        try Running stack ps shop
        try shop_own network ls

        """

    private static let listCommands = """
        try web.1 ps
        try box:1 ls
        try box:1 inspect web

        """

    private static let containerCommands = """
        try said run --rm --pull never box:1 echo said
        try "" run --detach --init --pull never --name plain box:1 sleep 1000
        try plain ps
        try box:1 ls
        try sleep inspect plain
        try said exec plain echo said
        try "" logs plain
        try "" stop --time 0 plain
        try plain ps --all
        try "" rm plain

        """

    private static let removeCommands = """
        try "" stack rm shop
        try "" service rm web
        """
}
