import CNftables
import Glibc
import LinuxSystem

/// Access to the nftables of the calling thread's network namespace, through libnftables.
public enum Firewall {
    /// The error message of nft for a rejected ruleset.
    public struct Refusal: Error, Hashable, Sendable, CustomStringConvertible {
        public var message: String

        public init(message: String) { self.message = message }

        public var description: String { message }
    }

    /// Runs commands in nft(8)'s language as one transaction: all of them take effect or none.
    public static func apply(_ ruleset: String) throws(Refusal) {
        _ = try run(ruleset, flags: 0)
    }

    /// Like ``apply(_:)``, but returns before the kernel has freed what the commands delete. That takes a grace period of
    /// RCU, some 15 ms, and whoever closes a netfilter socket in the namespace meanwhile waits for it.
    static func applyWithoutCleanup(_ ruleset: String) throws(Refusal) {
        _ = try run(ruleset, flags: 0, closesLate: true)
    }

    /// Whether the kernel would take the commands. It keeps none of them.
    public static func accepts(_ commands: String) -> Bool { (try? run(commands, flags: 0, isTrial: true)) != nil }

    public enum Detail: Sendable {
        /// Omits the elements of named sets.
        case rulesOnly
        case withElements
        /// Includes counters and expiry times.
        case withState
    }

    /// A table as nft prints it, without handles. Nil if the table does not exist.
    public static func listing(of table: String, _ detail: Detail = .withElements) -> String? {
        let stateless = detail == .withState ? 0 : UInt32(NFT_CTX_OUTPUT_STATELESS)
        return try? run(
            "list table \(table)", flags: stateless | (detail == .rulesOnly ? UInt32(NFT_CTX_OUTPUT_TERSE) : 0))
    }

    /// The packet count of a named counter, or nil if it does not exist.
    public static func packets(counter: String, of table: String) -> UInt64? {
        guard let text = try? run("list counter \(table) \(counter)", flags: 0) else { return nil }
        let words = text.split(whereSeparator: \.isWhitespace)
        return words.firstIndex(of: "packets").flatMap { words.dropFirst($0 + 1).first }.flatMap { UInt64($0) }
    }

    /// A number that each change of the namespace's rules increases. It is far cheaper to read than a listing.
    static func generation() throws(Errno) -> UInt32 {
        var rules = try NetlinkSocket(.netfilter)
        return try rules.rulesGeneration()
    }

    /// All tables of the namespace, with handles.
    public static func ruleset() throws(Refusal) -> String {
        try run("list ruleset", flags: UInt32(NFT_CTX_OUTPUT_HANDLE | NFT_CTX_OUTPUT_STATELESS))
    }

    /// Runs on a thread with its own descriptor table, because the library calls select(2), which cannot handle
    /// descriptors above 1,023.
    private static func run(_ commands: String, flags: UInt32, isTrial: Bool = false, closesLate: Bool = false)
        throws(Refusal) -> String
    {
        let result: Result<String, Refusal>
        do throws(Errno) {
            result = try SystemThread.runWithOwnDescriptors(name: "nftables") {
                do throws(Refusal) {
                    return .success(try runHere(commands, flags: flags, isTrial: isTrial, closesLate: closesLate))
                } catch {
                    return .failure(error)
                }
            }
        } catch { throw Refusal(message: "starting a thread for nftables: \(error)") }
        return try result.get()
    }

    /// The first free number in the thread's descriptor table.
    private static let librarySocket: Int32 = 3

    // Use a new context for each call: its netlink socket stays in the namespace where it was opened.
    private static func runHere(_ commands: String, flags: UInt32, isTrial: Bool, closesLate: Bool) throws(Refusal)
        -> String
    {
        guard let context = nft_ctx_new(UInt32(NFT_CTX_DEFAULT)) else {
            throw Refusal(message: "opening nftables: \(Errno.current)")
        }
        defer { nft_ctx_free(context) }
        // The copy keeps the socket open until the kernel drops this thread's descriptors, which is after the join.
        if closesLate { _ = dup(librarySocket) }
        // A transaction must fit into the send buffer, which older libraries enlarge only for the machine's root.
        if OuterNamespace.current != nil {
            var bytes = Int32.max
            setsockopt(librarySocket, SOL_SOCKET, SO_SNDBUF, &bytes, socklen_t(MemoryLayout<Int32>.size))
        }
        nft_ctx_output_set_flags(context, flags)
        nft_ctx_set_dry_run(context, isTrial)
        nft_ctx_buffer_output(context)
        nft_ctx_buffer_error(context)
        let status = nft_run_cmd_from_buffer(context, commands)
        guard status == 0 else {
            let words = nft_ctx_get_error_buffer(context).map { String(cString: $0) } ?? ""
            let line = words.split(separator: "\n").first.map(String.init)
            throw Refusal(message: "nftables refused the rules: \(line ?? "no reason given")")
        }
        return nft_ctx_get_output_buffer(context).map { String(cString: $0) } ?? ""
    }
}
