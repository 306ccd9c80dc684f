/// The commands of swarmctl that the daemon's messages advise. A test gives each to the real parser.
///
/// A caller fills the `<blanks>` in order, as in `Remedy.useVolume("web", "n1/data")`. A word whose blank gets no value
/// is left out, so `Remedy.useVolume` alone names the command. The user fills in words in capitals.
public enum Remedy: String, CaseIterable, Sendable, CustomStringConvertible {
    // MARK: The cluster

    case initialize = "init"
    case join = "join <token>"
    case rejoin = "join --renew TOKEN"
    case leave = "leave"
    case forceLeave = "leave --force"
    case showToken = "token <role>"
    case unlock = "unlock"
    case showUnlockKey = "unlock-key"
    case rotateAuthority = "ca rotate"
    case upgrade = "upgrade PACKAGE"
    case addAddressPool = "update --default-addr-pool-add CIDR"
    case recover = "recover"
    case status = "status"
    case statusWithAdvice = "status --all"
    case statusOfLastHour = "status --since 1h"
    case addReceiver = "notify add <name> URL"
    case listReceivers = "notify ls"
    case testReceiver = "notify test <name>"
    case removeReceiver = "notify rm <name>"

    // MARK: Nodes

    case listNodes = "node ls"
    case listManagers = "node ls --filter role=manager"
    case activateNode = "node activate <node>"
    case makeNodeAvailable = "node update --availability active <node>"
    case updateNode = "node update <node>"
    case labelNode = "node update --label-add <label> <node>"
    case drainNode = "node drain <node>"
    case demoteNode = "node demote <node>"
    case removeNode = "node rm <node>"
    case forceRemoveNode = "node rm --force <node>"
    case showDiskUsage = "system df"
    case prune = "system prune"

    // MARK: Users

    case addUser = "user add <name>"
    case inviteUser = "user invite <name>"
    case resetLogin = "user invite <name> --browser"
    case listUsers = "user ls"
    case inspectUser = "user inspect <name>"
    case updateUser = "user update <name>"
    case extendUser = "user update <name> --expires DURATION"
    case removeUserKey = "user update <name> --key-rm FINGERPRINT"
    case setUpSignOn = "dashboard oidc set --issuer URL --client-id NAME"
    case signOnAt = "dashboard oidc set --dashboard-url <address>"
    case removeSignOn = "dashboard oidc rm"
    case unblockPerson = "dashboard oidc unblock <name>"
    case inviteToSignOn = "user invite <name> --oidc"
    case addContext = "context add NAME INVITATION"
    case allow = "stack allow <stack>"
    case allowImage = "stack allow STACK --image <image>"
    case allowManagers = "stack allow STACK --managers"

    // MARK: Stacks

    case deployStack = "stack deploy"
    case listStacks = "stack ls"
    case showStack = "stack status <stack>"
    case showDeployment = "stack status --deployment <name> <stack>"
    case waitForStack = "stack wait <stack>"
    case cancelDeployment = "stack cancel <stack>"
    case approveCommit = "stack approve <stack> <commit>"
    case startStack = "stack start <stack>"
    case rollBackStack = "stack rollback --to <number> STACK"
    case listOutdated = "stack outdated <stack>"
    case listVariables = "stack env ls <stack>"
    case removeVariables = "stack env rm --all STACK"
    case migrateCompose = "migrate compose"
    case followSource = "git follow <stack>"
    case showDeployKey = "git key <stack>"
    case listSources = "git ls"
    case inspectSource = "git inspect <stack>"
    case pollSource = "git sync <stack>"
    case deploySource = "git sync --deploy <stack>"
    case resumeSource = "git resume <stack>"
    case unfollowSource = "git unfollow <stack>"
    case createSecret = "secret create <name> <file>"

    // MARK: Services

    case listTasks = "service ps <service>"
    case listWholeTasks = "service ps --no-trunc <service>"
    case showLog = "service logs <service>"
    case showLastLines = "service logs --tail 20 <service>"
    case showUsage = "service stats <service>"
    case scale = "service scale <service>=<number>"
    case rollBack = "service rollback <service>"
    case promoteCanary = "service promote <service>"
    case rebalance = "service rebalance <service>"
    case runJob = "service run <service>"
    case runPreDeploy = "service run --pre-deploy <service>"
    case removeService = "service rm <service>"
    case updateService = "service update <service>"
    case restartService = "service update --force <service>"
    case setImage = "service update --image <image> <service>"
    case renewRegistryAccount = "service update --with-registry-auth <service>"
    case labelService = "service update --label-add <label> <service>"
    case labelContainers = "service update --container-label-add <label> <service>"
    case addConstraint = "service update --constraint-add <constraint> <service>"
    case removeConstraint = "service update --constraint-rm <constraint> <service>"
    case limitMemory = "service update --limit-memory SIZE <service>"
    case limitProcesses = "service update --limit-pids COUNT <service>"
    case limitRestarts = "service update --detach --restart-max-attempts 2 <service>"
    case labelJob = "service update --detach --label-add <label> <service>"
    case restartStoppingFirst = "service update --force --update-order stop-first <service>"
    case removeHealthCheck = "service update --no-healthcheck <service>"
    case useUserNamespace = "service update --userns auto <service>"

    // MARK: Containers and images

    case exec = "exec <name> <command>"
    case removeContainer = "rm <name>"
    case forceRemoveContainer = "rm --force <name>"
    case showContainerUsage = "stats --no-stream"
    case checkDockerfile = "build --check <folder>"
    case exportBuild = "build --output <folder> <folder>"
    case allowInsecureBuild = "build --allow security.insecure <folder>"
    case login = "login <host>"
    case push = "push <image>"
    case pruneImages = "image prune --all"

    // MARK: Networks and the front door

    case createNetwork = "network create <name>"
    case createIngress = "network create --ingress ingress"
    case createBridge = "network create --driver bridge <name>"
    case removeNetwork = "network rm <name>"
    case checkAllNetworks = "network check --all"
    case listRoutes = "http ls"
    case inspectDoor = "http inspect"
    case showAccessLog = "http logs --node NODE"
    case renewCertificate = "http renew <host>"
    case setDoor = "http set"
    case enableAccessLog = "http set --access-log"
    case setAuthorityRoot = "http set --acme-cacert <file>"
    case setAuthorityContact = "http set --acme-email <address>"
    case skipDoorCheck = "http set --acme-skip-check"
    case enableDashboard = "dashboard enable"
    case proxyDashboard = "dashboard enable --listen 127.0.0.1:8000 --host-name swarm.example.com"
    case moveDashboard = "dashboard enable --port 9443"
    case certifyDashboard = "dashboard enable --host <host> --tls-cert FILE --tls-key FILE"
    case moveDoor = "http set --ports HTTP,HTTPS"

    // MARK: Volumes

    case listClusterVolumes = "volume ls --cluster"
    case inspectVolume = "volume inspect <volume>"
    case createVolume = "volume create <volume>"
    case removeVolume = "volume rm <volume>"
    case forceRemoveVolume = "volume rm --force <volume>"
    case moveVolume = "volume move <volume> <node>"
    case forceMove = "volume move --force <volume> <node>"
    case cancelMove = "volume move --cancel <volume>"
    case useVolume = "volume use <service> <volume>"
    case startEmpty = "volume use <service> --empty"
    case releaseFolder = "volume release <service> <node>"

    // MARK: Backups

    case listBackups = "volume ls --backups"
    case backUpVolume = "volume backup <volume>"
    case restoreVolume = "volume restore <volume>"
    case restoreVolumeAs = "volume restore <volume> --as <name>"
    case restoreVolumeAt = "volume restore <volume> --at <moment>"
    case restoreStack = "stack restore <stack>"
    case restoreStackAt = "stack restore <stack> --at <moment>"
    case forceUndoRestore = "stack restore <stack> --undo --force"
    case restoreState = "restore BACKUP"
    case restoreFromKit = "restore --kit <file>"
    case addRepository = "volume repository add <name>"
    case listRepositories = "volume repository ls"
    case checkRepository = "volume repository check <name>"
    case removeRepository = "volume repository rm <name>"
    case createKit = "kit create <file>"
    case createKitTo = "kit create FILE --to <name>"
    case backUpKit = "kit backup"
    case checkKit = "kit check"
    case disableKit = "kit disable"
    case includeInKit = "kit include <folder>"
    case excludeFromKit = "kit exclude <folder>"

    /// The program and its arguments.
    public func words(_ values: [any CustomStringConvertible] = []) -> [String] {
        var rest = values[...]
        let words = rawValue.split(separator: " ").compactMap { word -> String? in
            guard word.first == "<" else { return String(word) }
            let blanks = word.count { $0 == "<" }
            guard rest.count >= blanks else { return nil }
            defer { rest.removeFirst(blanks) }
            return rest.prefix(blanks).map { $0.description }.joined(separator: "=")
        }
        assert(rest.isEmpty, "too many values for \(rawValue)")
        return ["swarmctl"] + words
    }

    /// The command as it is typed.
    public func line(_ values: any CustomStringConvertible...) -> String { words(values).shellLine }

    /// The command in backticks, for a sentence.
    public func callAsFunction(_ values: any CustomStringConvertible...) -> String { "`\(words(values).shellLine)`" }

    public var description: String { self() }
}

extension String {
    /// The text as one word for a shell, in quotes if it needs them.
    public var shellWord: String {
        // Shells expand `!`, except before `=`.
        let isPlain = replacing("!=", with: "=").utf8.allSatisfy { $0.isLetterOrDigit || "-_./:=@,".utf8.contains($0) }
        if isPlain, !isEmpty { return self }
        // By scalar: a quote followed by a combining accent is one `Character`, but still a quote to the shell.
        return "'" + unicodeScalars.map { $0 == "'" ? #"'\''"# : String($0) }.joined() + "'"
    }
}

extension [String] {
    public var shellLine: String { map(\.shellWord).joined(separator: " ") }
}
