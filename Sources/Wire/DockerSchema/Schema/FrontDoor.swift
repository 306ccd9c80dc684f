// swift-format-ignore-file: AlwaysUseLowerCamelCase

// The front door: extensions of Docker's API.
extension Docker {
    public struct HTTPStatus: Codable, Hashable, Sendable {
        /// Sorted by host and path. The front door is off while there is none.
        public var Routes: [HTTPHost] = []
        /// Sorted by name.
        public var Nodes: [HTTPNode] = []
        public var Settings = HTTPSettings()

        public init() {}
    }

    /// One host of a route.
    public struct HTTPHost: Codable, Hashable, Sendable {
        public var Host: String
        /// Empty for all paths.
        public var Path: String
        public var Service: String
        /// The container's port; nil while no task has told which port its image exposes.
        public var Port: UInt16?
        /// The nodes' port for the host's scheme; nil if that is the standard one.
        public var PublishedPort: UInt16?
        /// Set for a host that only redirects.
        public var RedirectsTo: String?
        /// The tasks that take requests.
        public var Tasks: Int
        /// True while the service sleeps, otherwise nil.
        public var Asleep: Bool?
        /// True while its stack is in maintenance, otherwise nil.
        public var Maintenance: Bool?
        public var Certificate: HTTPCertificate

        public init(Host: String, Path: String, Service: String, Tasks: Int, Certificate: HTTPCertificate) {
            self.Host = Host
            self.Path = Path
            self.Service = Service
            self.Tasks = Tasks
            self.Certificate = Certificate
        }
    }

    public struct MaintenanceState: Codable, Hashable, Sendable {
        public var Stack: String
        public var On: Bool
        public var Since: String?
        /// Only the stack's deployers get this and the page.
        public var Allow: [String]?
        /// Empty for the default page; nil in lists.
        public var Page: String?

        public init(Stack: String, Since: String?) {
            self.Stack = Stack
            self.Since = Since
            On = Since != nil
        }
    }

    /// A missing field keeps its setting, and an empty one restores the default.
    public struct MaintenanceRequest: Codable, Hashable, Sendable {
        public var Page: String?
        public var Allow: [String]?

        public init(Page: String?, Allow: [String]?) {
            self.Page = Page
            self.Allow = Allow
        }
    }

    public struct HTTPCertificate: Codable, Hashable, Sendable {
        public enum Source: String, Codable, Hashable, Sendable {
            case acme, secret
            /// The route asks for plain HTTP.
            case off = "none"
            /// The authority issues no certificate for the name. It has plain HTTP, unless it is `SelfSigned`.
            case privateName = "private"
        }

        public var Kind: Source
        public var Secret: String?
        /// True for a private name whose route has HTTPS for its login, otherwise nil.
        public var SelfSigned: Bool?
        /// nil while there is no certificate.
        public var NotAfter: String?
        public var Fault: String?
        /// The next attempt after a fault.
        public var RetryAt: String?

        public init(Kind: Source) { self.Kind = Kind }

        public var isSecure: Bool { Kind == .acme || Kind == .secret || SelfSigned == true }
    }

    public struct HTTPNode: Codable, Hashable, Sendable {
        public var ID: String
        public var Hostname: String
        /// Whether it serves HTTP itself. Otherwise it relays connections to the entry nodes.
        public var Entry: Bool
        public var Serving: Bool
        /// True while it is still applying a change.
        public var Outdated: Bool?
        public var Fault: String?

        public init(ID: String, Hostname: String, Entry: Bool, Serving: Bool, Fault: String? = nil) {
            self.ID = ID
            self.Hostname = Hostname
            self.Entry = Entry
            self.Serving = Serving
            self.Fault = Fault
        }
    }

    /// In a request, a missing field keeps its setting, and an empty one restores the default.
    public struct HTTPSettings: Codable, Hashable, Sendable {
        public var ACMEDirectory: String?
        public var ACMEEmail: String?
        /// PEM.
        public var ACMECACert: String?
        public var ACMESkipCheck: Bool?
        public var DNSServer: String?
        /// `ALGORITHM:NAME:BASE64`. Only in requests.
        public var DNSKey: String?
        /// Only in answers.
        public var DNSKeyName: String?
        public var DNSHook: String?
        /// `auto`, `follow` or `ignore`.
        public var DNSHookCNAME: String?
        /// `cloudflare`, or one of Lexicon's providers.
        public var DNSProvider: String?
        /// A zone of the provider, in which new settings are tried.
        public var DNSZone: String?
        /// By Lexicon's names, such as `auth_token`. Only in requests.
        public var DNSCredentials: [String: String]?
        /// The nodes' ports for HTTP and HTTPS.
        public var Ports: [UInt16]?
        public var TrustedProxies: [String]?
        public var ProxyProtocol: Bool?
        public var AccessLog: Bool?
        /// HTML by status. A request changes only the statuses that it names.
        public var Pages: [String: String]?
        /// An answer has it only while the dashboard is enabled.
        public var Dashboard: DashboardSettings?

        public init() {}
    }

    /// A request replaces all of them.
    public struct DashboardSettings: Codable, Hashable, Sendable {
        public var Enabled: Bool
        /// Its name at the front door; nil if the managers serve it at ``Port``.
        public var Host: String?
        public var Port: UInt16?
        /// The IP address of ``Port``; nil for all.
        public var ListenAddress: String?
        /// Behind the user's own reverse proxy: what browsers call that proxy, and the addresses from which it connects.
        public var HostNames: [String]?
        public var TrustedProxies: [String]?
        /// PEM. A self-signed one does not replace another for the same host.
        public var Certificate: String?
        /// Only in requests.
        public var Key: String?
        /// Whether the certificate is the user's. Otherwise it is self-signed, and one from ACME is preferred.
        public var IsOwnCertificate: Bool?
        /// Only in answers: the address for browsers, and why the manager that answers does not serve it.
        public var URL: String?
        public var Fault: String?

        public init(Enabled: Bool) { self.Enabled = Enabled }
    }
}
