// swift-format-ignore-file: AlwaysUseLowerCamelCase

extension Docker {
    /// The response to `POST /containers/create` and `POST /containers/{id}/exec`.
    public struct ContainerCreated: Codable, Hashable, Sendable {
        public var Id: String
        public var Warnings: [String]?
        public init(Id: String, Warnings: [String]? = nil) {
            self.Id = Id
            self.Warnings = Warnings
        }
    }

    /// The response to `POST /containers/{id}/wait`.
    public struct ContainerWait: Codable, Hashable, Sendable {
        public var StatusCode: Int64
        public var Error: WaitError?
        public init(StatusCode: Int64, Error: WaitError? = nil) {
            self.StatusCode = StatusCode
            self.Error = Error
        }
    }

    public struct WaitError: Codable, Hashable, Sendable {
        public var Message: String
        public init(Message: String) { self.Message = Message }
    }

    /// Processes as ps(1) shows them.
    public struct ContainerTop: Codable, Hashable, Sendable {
        public var Titles: [String]
        public var Processes: [[String]]
        public init(Titles: [String], Processes: [[String]]) {
            self.Titles = Titles
            self.Processes = Processes
        }
    }

    public struct ContainersPruned: Codable, Hashable, Sendable {
        public var ContainersDeleted: [String]
        public var SpaceReclaimed: Int64
        public init(ContainersDeleted: [String], SpaceReclaimed: Int64) {
            self.ContainersDeleted = ContainersDeleted
            self.SpaceReclaimed = SpaceReclaimed
        }
    }

    /// The response to `POST /containers/{id}/update`.
    public struct ContainerUpdated: Codable, Hashable, Sendable {
        public var Warnings: [String]
        public init(Warnings: [String]) { self.Warnings = Warnings }
    }

    /// The body of `POST /containers/{id}/exec`.
    public struct ExecCreate: Codable, Hashable, Sendable {
        public var User: String?
        public var Privileged: Bool?
        public var Tty: Bool?
        /// Height, width.
        public var ConsoleSize: [UInt16]?
        public var AttachStdin: Bool?
        public var AttachStderr: Bool?
        public var AttachStdout: Bool?
        public var DetachKeys: String?
        public var Env: [String]?
        public var WorkingDir: String?
        public var Cmd: [String]?
        /// Ignored here; `POST /exec/{id}/start` decides.
        public var Detach: Bool?
        public init() {}
    }

    /// The body of `POST /exec/{id}/start`.
    public struct ExecStart: Codable, Hashable, Sendable {
        public var Detach: Bool?
        public var Tty: Bool?
        /// Height, width.
        public var ConsoleSize: [UInt16]?
        public init(Detach: Bool? = nil, Tty: Bool? = nil) {
            self.Detach = Detach
            self.Tty = Tty
        }
    }

    /// `GET /exec/{id}/json`.
    public struct Exec: Codable, Hashable, Sendable {
        public struct Process: Codable, Hashable, Sendable {
            public var tty: Bool
            public var entrypoint: String
            public var arguments: [String]
            public var privileged: Bool
            public var user: String?
            public init(tty: Bool, entrypoint: String, arguments: [String], privileged: Bool) {
                self.tty = tty
                self.entrypoint = entrypoint
                self.arguments = arguments
                self.privileged = privileged
            }
        }

        public var ID: String
        public var Running: Bool
        /// Null until the exec has exited.
        public var ExitCode: Int32?
        public var ProcessConfig: Process
        public var OpenStdin: Bool
        public var OpenStderr: Bool
        public var OpenStdout: Bool
        public var CanRemove: Bool
        public var ContainerID: String
        public var DetachKeys: String
        public var Pid: Int32
        /// Not in Docker's API: why the program could not be started.
        public var Cause: StatusCause?

        public init(
            ID: String, ContainerID: String, ProcessConfig: Process, Running: Bool, ExitCode: Int32?, Pid: Int32
        ) {
            self.ID = ID
            self.ContainerID = ContainerID
            self.ProcessConfig = ProcessConfig
            self.Running = Running
            self.ExitCode = ExitCode
            self.Pid = Pid
            (OpenStdin, OpenStderr, OpenStdout, CanRemove) = (false, false, false, false)
            DetachKeys = ""
        }
    }
}
