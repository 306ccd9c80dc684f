import AccessSchema
import ClusterWire
import EngineAPI
import ManagerNode

extension Daemon {
    func userListeners() -> UserListeners {
        UserListeners(
            port: settings.usersPort,
            loginSocket: AccessJSON.LoginRequest.socket(besideRunFolder: settings.run), logger: log,
            place: { [self, settings] in
                guard let membership = runtime?.membership,
                    let host = settings.usersHost ?? (try? HostPort.split(membership.listenAddress))?.host
                else { return nil }
                // A listener at one address is reached only there.
                let isEverywhere = ["0.0.0.0", "::"].contains(host)
                return UserListeners.Place(listenHost: host, advertisedHost: isEverywhere ? membership.host : host)
            })
    }
}
