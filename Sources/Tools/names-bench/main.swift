// Measures the queries per second that a resolver answers, with a fixed number in flight from one socket. Each system
// call carries a batch, so that the client does not hold back a resolver that batches too.
import Glibc
import LinuxSystem
import Primitives

/// Keeps a hundred queries in flight, cycling through the names. Each response triggers the next query.
struct NameLoad {
    private static let underWay = 100
    private let questions: [[UInt8]]
    private var asked = 0
    private var answered = 0
    /// Responses with an error or without a record.
    private var empty = 0
    private var lost = 0

    init(names: [String]) {
        questions = names.map { name in
            let labels = name.split(separator: ".").flatMap { [UInt8($0.utf8.count)] + Array($0.utf8) }
            // Recursion desired, one question of type A and class IN. The query id is prepended later.
            return [1, 0, 0, 1, 0, 0, 0, 0, 0, 0] + labels + [0, 0, 1, 0, 1]
        }
    }

    private mutating func writeQuery(to room: UnsafeMutableRawBufferPointer) -> Int {
        let words = questions[asked % questions.count]
        room.storeBytes(of: UInt16(truncatingIfNeeded: asked).bigEndian, as: UInt16.self)
        UnsafeMutableRawBufferPointer(rebasing: room[2...]).copyBytes(from: words)
        asked += 1
        return words.count + 2
    }

    private mutating func begin(_ socket: borrowing OwnedDescriptor) throws(Errno) {
        var query = [UInt8](repeating: 0, count: 512)
        for _ in 0..<Self.underWay {
            let count = query.withUnsafeMutableBytes { writeQuery(to: $0) }
            try socket.write(all: query[..<count])
        }
    }

    mutating func run(_ address: String, for duration: Duration) throws(Errno) {
        let socket = try InternetSocket.connectUDP(address, port: 53)
        let batch = DatagramBatch()
        let start = Clock.now
        try begin(socket)
        while Clock.now < start + duration {
            let count = batch.receive(from: socket)
            if count == 0 {
                var polled = pollfd(fd: socket.number, events: Int16(POLLIN), revents: 0)
                if poll(&polled, 1, 1_000) == 0 {
                    lost += Self.underWay
                    try begin(socket)
                }
                continue
            }
            for index in 0..<count {
                let answer = batch[index]
                if answer.count > 12, answer[3] & 15 == 0, answer[6] | answer[7] != 0 {
                    answered += 1
                } else {
                    empty += 1
                }
                batch.answer(index, byteCount: writeQuery(to: batch.room))
            }
            batch.send(on: socket)
        }
        let seconds = Double((Clock.now - start).wholeMilliseconds) / 1000
        print("{\"answered\": \(answered), \"empty\": \(empty), \"lost\": \(lost), \"seconds\": \(seconds)}")
    }
}

let arguments = Array(CommandLine.arguments.dropFirst())
guard arguments.count >= 3, let seconds = Int64(arguments[1]) else {
    print("usage: names-bench ADDRESS SECONDS NAME...")
    exit(2)
}
var load = NameLoad(names: Array(arguments[2...]))
do {
    try load.run(arguments[0], for: .seconds(seconds))
} catch {
    print("names-bench: \(arguments[0]), port 53: \(error)")
    exit(1)
}
