/// All limits of this module.
package enum DashboardLimits {
    /// Tasks in the dashboard's picture of the cluster.
    static let picturedTasks: UInt64 = 10_000
    /// Size of a dashboard request, and the timeout for receiving it.
    static let requestBytes = 16 << 10
    static let requestSeconds: Int64 = 10
    /// Size of a request from a browser that is logged in, such as a compose file or a config in JSON.
    static let draftBytes = 8 << 20
    /// Time for which the rest of a request is discarded after an early answer. Browsers read only once they have sent.
    static let lingerSeconds: Int64 = 10
    /// Idle timeout of an upload or a download.
    static let transferIdleSeconds: Int64 = 120
    /// Size of an upload's buffer, beyond which its connection stops reading.
    static let uploadBufferBytes = 1 << 20
    /// Validity of a download's URL, and the unused ones of one login.
    static let downloadTicketSeconds: Int64 = 60
    static let pendingDownloads = 100
    /// Entries on one page of a folder.
    static let listedFiles = 200
    /// Size of a file in the text editor.
    static let editedBytes = 1_000_000
    /// Log lines that the dashboard shows initially, and the most that it shows on request or catches up on.
    static let lines = 100
    static let missedLines = 2_000
    /// Names of tasks and nodes that one log stream caches.
    static let logNames = 4_096
    /// Chunks buffered for a slow browser. Must exceed ``missedLines``, which arrive at once.
    static let pieces = 4_096
    /// Repositories of the cluster's registry that the dashboard lists, each with a request of its own.
    static let repositories = 500
    /// Entries of the audit log on a stack's page.
    static let auditEntries = 20
    /// Entries among which they are chosen, because the page leaves out the reads of previews.
    static let searchedAuditEntries = 200
    /// Concurrent seats, and how long one lasts: at most, and without a request. A visible page keeps asking.
    static let sessions = 100
    static let sessionSeconds: Int64 = 24 * 3600
    static let idleSeconds: Int64 = 3600
    /// Interval at which the daemon is told which sessions are in use.
    static let useReportSeconds = 60
    /// Lifetime of the cookie of a browser that stays logged in.
    static let staySeconds = 30 * 24 * 3600
    /// Lifetime of the cookie that marks a browser as known.
    static let knownBrowserSeconds = 365 * 24 * 3600
    /// Timeout for a manager to serve a dashboard that was just enabled.
    package static let enableSeconds = 30
    package static let enablePollMilliseconds = 200
    /// Validity of a self-signed certificate, which begins a day early for browsers with a wrong clock.
    static let selfSignedDays = 3650.0
    /// Shells that are open at once, in all browsers together.
    static let shells = 32
    /// Timeout for starting a shell, and the size of its output before it reports its process ID.
    static let shellStartSeconds = 60
    static let shellStartBytes = 64 << 10
    /// Interval at which an idle shell's login and connection are checked.
    static let shellCheckSeconds = 1
    /// Time between SIGHUP and SIGKILL for a shell whose browser has left.
    static let shellHangUpSeconds = 5
    /// Size of a WebSocket message from the browser, and the number of its frames.
    static let socketMessageBytes = 64 << 10
    static let socketMessageFrames = 1_024
    /// Ping interval. Proxies commonly close a connection after 60 idle seconds.
    static let socketPingSeconds: Int64 = 20
    /// Consecutive unanswered pings after which the browser counts as gone.
    static let socketUnansweredPings = 6
    /// Timeout for the browser's answer to a close frame.
    static let socketCloseSeconds: Int64 = 30
    /// Interval at which the dashboard's certificate files are checked.
    static let certificateSeconds = 60
    package static let certificateBytes = 1 << 20
}
