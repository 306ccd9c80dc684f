// swift-format-ignore-file: AlwaysUseLowerCamelCase

extension AccessJSON {
    /// An element of `GET /users`.
    public struct User: Codable, Hashable, Sendable {
        public var ID = ""
        public var Name = ""
        public var CreatedAt = ""
        public var Admin = false
        public var Deploy: [String] = []
        public var View: [String] = []
        public var ExpiresAt: String?
        public var Keys: [UserKey] = []
        /// Set while an invitation is unused and valid.
        public var InvitedUntil: String?
        /// Set while a link for a password is unused and valid.
        public var LinkUntil: String?
        /// True or absent.
        public var HasPassword: Bool?
        public var HasSecondFactor: Bool?
        public var Provider: ProviderUser?

        public init() {}
    }

    public struct UserKey: Codable, Hashable, Sendable {
        /// `SHA256:…`, as `ssh-keygen -l` prints it.
        public var Fingerprint: String
        /// `certificate`, or the type of an SSH key.
        public var Kind: String
        public var Comment: String
        public var AddedAt: String

        public init(Fingerprint: String, Kind: String, Comment: String, AddedAt: String) {
            self.Fingerprint = Fingerprint
            self.Kind = Kind
            self.Comment = Comment
            self.AddedAt = AddedAt
        }
    }

    /// The body of `POST /users/{name}/create` and `…/update`. Absent fields change nothing.
    public struct UserChange: Codable, Hashable, Sendable {
        public var Admin: Bool?
        public var AddDeploy: [String]?
        public var RemoveDeploy: [String]?
        public var AddView: [String]?
        public var RemoveView: [String]?
        /// Counted from now; 0 means never.
        public var ExpiresInSeconds: Int64?
        /// Lines of `.pub` files.
        public var AddSSHKeys: [String]?
        /// Fingerprints.
        public var RemoveKeys: [String]?
        /// Replaces an unused invitation with a new one that is valid this long; 0 withdraws it, and an unused link.
        public var InviteForSeconds: Int64?
        /// `HOST[:PORT]` for the invitation, instead of the managers' own addresses.
        public var Addresses: [String]?
        /// Replaces an unused link for a password with a new one that is valid this long.
        public var LinkForSeconds: Int64?
        /// Removes the password, the second factor and an unused link, and ends their sessions.
        public var RemoveLogin: Bool?
        /// Makes a link, valid this long, that binds the user to the person who logs in with it at the provider.
        public var ProviderLinkForSeconds: Int64?

        public init() {}
    }

    public struct UserAnswer: Codable, Hashable, Sendable {
        public var User: AccessJSON.User
        /// The cluster stores only its digest.
        public var Invitation: String?
        /// For ``PasswordLink``. The cluster stores only its digest.
        public var LinkSecret: String?
        /// The whole address. The cluster stores only the digest of its secret.
        public var ProviderLink: String?
        public var Warnings: [String] = []

        public init(User: AccessJSON.User) { self.User = User }
    }

    /// The answer to `GET /whoami`.
    public struct Identity: Codable, Hashable, Sendable {
        public var Name = ""
        /// False for accounts of the machine and for the certificates of `swarmd --tcp`.
        public var IsUser = false
        public var Admin = false
        public var Deploy: [String] = []
        public var View: [String] = []
        public var Origin = ""
        public var IsByProvider: Bool?
        public var ExpiresAt: String?
        /// True or absent.
        public var HasPassword: Bool?
        public var HasSecondFactor: Bool?
        /// With a second factor: the unused recovery codes, and the wrong codes in a row.
        public var RecoveryCodes: Int?
        public var WrongCodes: UInt64?

        public init() {}
    }

    /// An element of `GET /whoami/sessions`: a browser that is logged in.
    public struct Session: Codable, Hashable, Sendable {
        public var ID = ""
        public var BeganAt = ""
        public var UsedAt = ""
        public var ExpiresAt = ""
        public var Address = ""
        public var Client = ""
        /// Whether the request has come from this session.
        public var IsCurrent = false

        public init() {}
    }

    /// The address at which a person chooses a password.
    public enum PasswordLink {
        /// The secret is in the fragment, which reaches no log.
        public static func url(base: String, secret: String) -> String { "\(base)/#welcome=\(secret)" }
    }

    /// The body of `POST /whoami/login`. With `Password` alone, it only checks that.
    public struct LoginChange: Codable, Hashable, Sendable {
        public var Password: String
        public var NewPassword: String?
        /// The key of a new second factor in hexadecimal, or empty to remove the present one.
        public var FactorKey: String?
        /// True replaces the recovery codes.
        public var NewRecoveryCodes: Bool?
        /// A code of the present second factor, which every change needs; or else of the new one.
        public var Code: String?

        public init(Password: String) { self.Password = Password }
    }

    /// The answer to `POST /whoami/login`.
    public struct ChangedLogin: Codable, Hashable, Sendable {
        /// The cluster stores only their digests.
        public var RecoveryCodes: [String]?
        /// Replaces the token of ``LoginAnswer/Browser``, because a new password ends all of those.
        public var Browser: String?

        public init() {}
    }

    /// The body of `POST /enrolment`.
    public struct EnrolmentRequest: Codable, Hashable, Sendable {
        public var Secret: String
        /// A P-256 key in PEM.
        public var PublicKey: String
        public var Comment: String

        public init(Secret: String, PublicKey: String, Comment: String) {
            self.Secret = Secret
            self.PublicKey = PublicKey
            self.Comment = Comment
        }
    }

    /// The answer at `/enrolment`: the authority's certificate for `GET`, the user's for `POST`.
    public struct Enrolment: Codable, Hashable, Sendable {
        /// PEM.
        public var Certificate: String
        public var User: String?

        public init(Certificate: String, User: String? = nil) {
            self.Certificate = Certificate
            self.User = User
        }
    }

    /// The one line that a client sends to the login socket.
    public struct LoginRequest: Codable, Hashable, Sendable {
        /// The fingerprint of a key that sshd has verified, or asks about.
        public var SSHKey: String?
        /// `Password` goes with either the user's name, or the secret of a link, which sets it.
        public var Name: String?
        public var Link: String?
        public var Password: String?
        /// Of the second factor.
        public var Code: String?
        /// The token from this browser's last login.
        public var Browser: String?
        /// The address of the person's machine.
        public var Origin: String?
        /// The browser's secret. With a proof it begins a session, and alone it continues that session.
        public var Session: String?
        /// Whether a new session lasts for 30 days, also when it is idle.
        public var Stays: Bool?
        /// The browser's name, for the list of sessions.
        public var Client: String?
        /// Only asks for the user of the key, link or session, and opens no socket. It counts as a use of the session.
        public var IsQuery: Bool?
        /// Ends the session.
        public var IsLogout: Bool?
        public var Provider: ProviderStep?

        public init() {}

        /// The path of the login socket of the daemon with this `--run` folder. Only root and the group `swarm` can
        /// enter that folder itself.
        public static func socket(besideRunFolder run: String) -> String {
            String(run.reversed().drop { $0 == "/" }.reversed()) + "-users/login.sock"
        }
    }

    /// The one line that the login socket answers. The session lasts until either side closes the connection.
    public struct LoginAnswer: Codable, Hashable, Sendable {
        public var User: String?
        /// The path of a socket that serves the API as the user.
        public var Socket: String?
        public var Refusal: String?
        /// Makes the browser known at its next login, so that others' wrong passwords do not delay it.
        public var Browser: String?
        /// The password was right, and the login must be repeated with a code.
        public var NeedsCode: Bool?
        public var RetryInSeconds: Int64?
        /// The session to continue has ended, or never existed.
        public var HasEnded: Bool?
        public var Provider: ProviderOffer?

        public init(User: String? = nil, Socket: String? = nil, Refusal: String? = nil) {
            self.User = User
            self.Socket = Socket
            self.Refusal = Refusal
        }
    }
}
