import ClusterAPI
import ClusterModel
import ContainerAPI
import EngineCore
import EnginePorts
import FileAPI
import HTTPTypes
import ImageAPI
import MonitorAPI
import NodeAPI
import UserAPI

// The table of routes and roles. Its switches have no defaults, so that a new route does not compile without a row.

// MARK: The cluster

extension BriefRoute {
    var access: RouteAccess {
        switch self {
        case .ping: .anyone
        case .secretCreate, .configCreate: .deploy(.filtered)
        }
    }
}

extension ObjectRoute: ServedRoute where Kind: GuardedKind, Kind.ListingAPI: ServedPart {
    var access: RouteAccess {
        switch self {
        case .list: .view(.filtered)
        case .inspect(let name): Kind.access(reading: name)
        }
    }
}

extension RemovalRoute: ServedRoute where Kind: GuardedKind, Kind.ChangingAPI: ServedPart {
    var access: RouteAccess { Kind.access(changing: name) }
}

extension UpdateRoute: ServedRoute where Kind: GuardedKind, Kind.ChangingAPI: ServedPart {
    var access: RouteAccess { Kind.access(changing: name) }
}

extension Service: GuardedKind {
    static func access(reading name: String) -> RouteAccess { .view(.service(name)) }
    static func access(changing name: String) -> RouteAccess { .deploy(.service(name)) }
}

extension Secret: GuardedKind {
    static func access(reading name: String) -> RouteAccess { .view(.filtered) }
    static func access(changing name: String) -> RouteAccess { .deploy(.secret(name)) }
}

extension ClusterModel.Config: GuardedKind {
    static func access(reading name: String) -> RouteAccess { .view(.filtered) }
    static func access(changing name: String) -> RouteAccess { .deploy(.config(name)) }
}

extension ClusterModel.Network: GuardedKind {
    static func access(reading name: String) -> RouteAccess { .view(.filtered) }
    static func access(changing name: String) -> RouteAccess { .deploy(.filtered) }
}

extension ClusterModel.Node: GuardedKind {
    static func access(reading name: String) -> RouteAccess { .anyone }
    static func access(changing name: String) -> RouteAccess { .admin }
}

extension VolumeRecord: GuardedKind {
    static func access(reading name: String) -> RouteAccess { .view(.filtered) }
    static func access(changing name: String) -> RouteAccess { .admin }
}

extension ServiceRoute: ServedRoute {
    var access: RouteAccess {
        switch self {
        case .revisions(let name): .view(.service(name))
        case .create, .placement, .runSpec: .deploy(.filtered)
        case .rebalance(let name), .promote(let name): .deploy(.service(name))
        // Admission checks that the caller may enter the container.
        case .run(let name), .renew(let name): .deploy(.service(name))
        }
    }
}

extension MonitorRoute: ServedRoute {
    var access: RouteAccess {
        switch self {
        case .serviceLogs(let name): .deploy(.service(name))
        case .clusterLogs: .deploy(.filtered)
        case .events: .view(.filtered)
        case .networkCheck: .admin
        }
    }
}

extension TaskRoute: ServedRoute {
    var access: RouteAccess {
        switch self {
        case .list: .view(.filtered)
        case .inspect(let name): .view(.task(name))
        case .logs(let name): .deploy(.task(name))
        }
    }
}

extension StackRoute: ServedRoute {
    var access: RouteAccess {
        switch self {
        case .revisions(let name): .view(.stack(name))
        case .remember(let name), .forget(let name), .rollback(let name): .deploy(.stack(name))
        }
    }
}

extension DeploymentRoute: ServedRoute {
    var access: RouteAccess {
        switch self {
        case .list(let name): .view(.stack(name))
        case .report(let name), .cancel(let name, _), .plan(let name, _), .events(let name, _), .retry(let name, _):
            .deploy(.stack(name))
        }
    }
}

extension SourceRoute: ServedRoute {
    /// A source makes the managers connect to its addresses, and creates stacks for previews, so administrators set it.
    var access: RouteAccess {
        switch self {
        case .list: .view(.filtered)
        case .inspect(let name): .view(.stack(name))
        case .follow, .unfollow: .admin
        case .pause(let name), .resume(let name), .sync(let name), .push(let name), .approve(let name):
            .deploy(.stack(name))
        }
    }
}

extension StackVariableRoute: ServedRoute {
    var access: RouteAccess {
        switch self {
        case .list(let name): .view(.stack(name))
        case .change(let name), .values(let name): .deploy(.stack(name))
        }
    }
}

extension KeptFileRoute: ServedRoute {
    var access: RouteAccess {
        switch self {
        case .read(let name), .remove(let name): .deploy(.stack(name))
        case .origins: .view(.filtered)
        }
    }
}

extension StackKeyRoute: ServedRoute {
    var access: RouteAccess {
        switch self {
        case .key(let name), .unwrap(let name): .deploy(.stack(name))
        }
    }
}

extension StackPolicyRoute: ServedRoute {
    var access: RouteAccess {
        switch self {
        case .read(let name): .view(.stack(name))
        case .trial(let name): .deploy(.stack(name))
        case .change, .clear, .entry: .admin
        }
    }
}

extension UserRoute: ServedRoute {
    var access: RouteAccess {
        switch self {
        case .list, .inspect, .create, .update, .remove: .admin
        }
    }
}

extension ProviderRoute: ServedRoute {
    var access: RouteAccess { .admin }
}

extension CallerRoute: ServedRoute {
    var access: RouteAccess {
        switch self {
        case .identity, .login, .sessions, .endSession: .anyone
        }
    }
}

extension NetworkRoute: ServedRoute {
    var access: RouteAccess {
        switch self {
        case .create, .makeAttachable: .deploy(.filtered)
        case .prune, .connect, .disconnect: .admin
        }
    }
}

extension SwarmRoute: ServedRoute {
    var access: RouteAccess {
        switch self {
        case .inspect: .view(.filtered)
        case .initialize, .join, .leave, .update, .unlockKey, .unlock, .recover, .backup, .restore,
            .restoreKit, .kitProgress,
            .tokens:
            .admin
        }
    }
}

extension ClusterVolumeRoute: ServedRoute {
    var access: RouteAccess {
        switch self {
        case .list, .slots: .view(.filtered)
        case .folders: .deploy(.filtered)
        case .drain, .stops, .move, .cancel, .use, .release: .admin
        }
    }
}

extension BackupRoute: ServedRoute {
    var access: RouteAccess {
        switch self {
        case .repositories: .deploy(.filtered)
        case .password: .admin
        case .addRepository, .removeRepository, .checkRepository, .list, .backUp, .restore, .storeCluster: .admin
        case .draftKit, .beginKit, .endKit, .saveState: .admin
        case .coverage, .checkCoverage, .backUpCovered, .include, .exclude: .admin
        }
    }
}

// `FileRights` decides by the mounts of the services that the caller may enter.
extension ClusterFileRoute: ServedRoute {
    var access: RouteAccess { .deploy(.filtered) }
}

extension NodeFileRoute: ServedRoute {
    var access: RouteAccess { .deploy(.filtered) }
}

extension FrontDoorRoute: ServedRoute {
    var access: RouteAccess {
        switch self {
        case .inspect: .view(.filtered)
        case .update, .renew: .admin
        }
    }
}

extension StackRestoreRoute: ServedRoute {
    var access: RouteAccess { .admin }
}

extension ImageUpdateRoute: ServedRoute {
    var access: RouteAccess {
        switch self {
        case .findings: .view(.filtered)
        case .check: .deploy(.filtered)
        case .update(let name): .deploy(.stack(name))
        case .setCheck: .admin
        }
    }
}

extension MaintenanceRoute: ServedRoute {
    var access: RouteAccess {
        switch self {
        case .inspect(let name): .view(.stack(name))
        case .begin(let name), .end(let name): .deploy(.stack(name))
        }
    }
}

extension StackStopRoute: ServedRoute {
    var access: RouteAccess {
        switch self {
        case .stop(let name), .start(let name): .deploy(.stack(name))
        }
    }
}

extension RegistryRoute: ServedRoute {
    var access: RouteAccess {
        switch self {
        case .list, .login, .logout: .admin
        }
    }
}

extension ReceiverRoute: ServedRoute {
    var access: RouteAccess { .admin }
}

extension ProblemRoute: ServedRoute {
    var access: RouteAccess {
        switch self {
        case .list: .view(.filtered)
        case .setDismissal: .admin
        }
    }
}

extension AuditRoute: ServedRoute {
    var access: RouteAccess { .view(.filtered) }
}

// MARK: A node

extension SystemRoute: ServedRoute {
    var access: RouteAccess {
        switch self {
        case .version, .plugins: .anyone
        case .info, .neighbors: .view(.filtered)
        case .diskUsage: .admin
        }
    }
}

extension OwnNodeRoute: ServedRoute {
    var access: RouteAccess {
        switch subject {
        case .stats, .curves: .view(.filtered)
        case .networkCheck, .accessLog: .admin
        }
    }
}

extension NodeObjectRoute: ServedRoute {
    var access: RouteAccess { .admin }
}

extension MetricsRoute: ServedRoute {
    var access: RouteAccess { .view(.filtered) }
}

extension RebootRoute: ServedRoute {
    var access: RouteAccess {
        switch self {
        case .outlook: .admin
        }
    }
}

extension MachineEndRoute: ServedRoute {
    var access: RouteAccess {
        switch self {
        case .stop: .admin
        }
    }
}

extension VolumeRoute: ServedRoute {
    var access: RouteAccess {
        switch self {
        case .create, .prune: .admin
        }
    }
}

// MARK: Containers

extension ContainerRoute: ServedRoute {
    var access: RouteAccess {
        switch self {
        case .list: .view(.filtered)
        case .question(.inspect, let name), .question(.stats, let name): .view(.container(name))
        case .question(.logs, let name), .question(.top, let name): .deploy(.container(name))
        case .command(let command, let name):
            switch command {
            case .stop, .restart, .kill, .wait: .deploy(.container(name))
            case .exec, .resize: .deploy(.inside(name))
            case .start, .pause, .unpause, .rename, .update: .admin
            }
        case .create, .prune, .remove: .admin
        }
    }
}

extension ContainerFileRoute: ServedRoute {
    var access: RouteAccess {
        switch self {
        case .status(let name), .read(let name), .write(let name), .changes(let name), .changedBinds(let name),
            .export(let name):
            .deploy(.inside(name))
        case .commit: .admin
        }
    }
}

extension ExecRoute: ServedRoute {
    var access: RouteAccess {
        switch self {
        case .inspect(let id), .resize(let id): .deploy(.exec(id))
        }
    }
}

extension StreamRoute {
    var access: RouteAccess {
        switch self {
        case .attach(let name), .attachWebSocket(let name), .port(let name): .deploy(.inside(name))
        case .exec(let id): .deploy(.exec(id))
        case .builder, .buildSession: .deploy(.filtered)
        }
    }
}

// MARK: Images

extension ImageRoute: ServedRoute {
    var access: RouteAccess {
        switch self {
        // `docker inspect` asks for an image of every name, and goes on only after a 404.
        case .list, .inspect: .view(.filtered)
        case .create, .authenticate: .deploy(.filtered)
        case .history(let name), .files(let name), .tag(let name), .distribution(let name), .manifest(let name):
            .deploy(.images([name]))
        case .save(let names): .deploy(.images(names))
        case .push(let name), .remove(let name): .deploy(.imageName(name))
        case .load, .prune: .admin
        }
    }
}

extension BuildRoute: ServedRoute {
    var access: RouteAccess {
        switch self {
        case .build, .cancel: .deploy(.filtered)
        case .prune: .admin
        }
    }
}

extension RegistryCallRoute: ServedRoute {
    var access: RouteAccess {
        // The handler says what is wrong with the path.
        guard let call = try? RegistryCall(path: path) else { return .anyone }
        switch call {
        case .version: return .anyone
        case .catalog: return .deploy(.filtered)
        case .uploads(let name), .upload(let name, _): return .deploy(.imageName("\(name):latest"))
        case .tags(let name), .referrers(let name, _), .manifest(let name, _), .blob(let name, _):
            if method == .get { return .deploy(.images(["\(name):latest"])) }
            return method == .put ? .deploy(.imageName("\(name):latest")) : .admin
        }
    }
}
