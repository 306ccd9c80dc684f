extension ServiceSpec {
    /// Sets ``TaskSpec/httpPorts`` from the labels. Invalid labels count as none: the managers refuse them.
    public mutating func deriveHTTPPorts() {
        task.httpPorts = Set(((try? HTTPRoute.all(in: labels)) ?? []).map(\.port)).sorted()
    }

    /// Gives up as little as `other` needs of the front door: its ports, or hosts and paths. For a host that both
    /// keep serving, it takes the other's certificate.
    public mutating func yieldRoutes(to other: ServiceSpec, doorPorts: [UInt16]) {
        if other.hasRoutes {
            ports.removeAll { $0.protocol == .tcp && doorPorts.contains($0.publishedPort) }
        }
        let (routes, taken) = (httpRoutes, other.httpClaims)
        for route in routes {
            func label(_ key: HTTPRoute.Key?) -> String { HTTPRoute.label(key, ofRoute: route.number) }
            func kept(_ hosts: [HostName], _ path: String) -> [HostName] {
                hosts.filter { host in !taken.contains { $0.host == host && $0.path == path } }
            }
            func text(_ hosts: [HostName]) -> String? {
                hosts.isEmpty ? nil : hosts.map(\.description).joined(separator: ",")
            }
            let (hosts, redirected) = (kept(route.hosts, route.path), kept(route.redirectedHosts, ""))
            if hosts.isEmpty || other.port(ofDoor: doorPorts) != nil {
                for key in [nil] + HTTPRoute.Key.allCases { labels[label(key)] = nil }
                continue
            }
            if hosts != route.hosts { labels[label(nil)] = text(hosts) }
            if redirected != route.redirectedHosts { labels[label(.redirectFrom)] = text(redirected) }
            // A redirect needs a first host that is no wildcard.
            if hosts[0].isWildcard { labels[label(.redirectFrom)] = nil }
            let shared = taken.first { (hosts + redirected).contains($0.host) && $0.certificate != route.certificate }
            switch shared?.certificate {
            case nil: break
            case .automatic?: labels[label(.certificate)] = nil
            case .none?: labels[label(.certificate)] = "none"
            case .secret(let name)?: labels[label(.certificate)] = name
            }
        }
        if !routes.isEmpty { deriveHTTPPorts() }
    }
}
