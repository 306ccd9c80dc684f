import Crypto

/// A hash for the front door's password file: SHA-256-crypt, by https://www.akkadia.org/drepper/SHA-crypt.txt.
enum DoorPassword {
    private static let rounds = 5000

    /// - Parameters:
    ///   - password: at most 32 bytes.
    ///   - salt: at most 16 letters and digits.
    static func hash(_ password: String, salt: String) -> String {
        func digest(_ bytes: [UInt8]) -> [UInt8] { Array(SHA256.hash(data: bytes)) }
        func repeated(_ bytes: [UInt8], _ count: Int) -> [UInt8] { Array(repeatElement(bytes, count: count).joined()) }
        let (key, seed) = (Array(password.utf8), Array(salt.utf8))
        let other = digest(key + seed + key)
        var start = key + seed + Array(other.prefix(key.count))
        for bit in String(key.count, radix: 2).reversed() { start += bit == "1" ? other : key }
        var sum = digest(start)
        let keyPart = Array(digest(repeated(key, key.count)).prefix(key.count))
        let seedPart = Array(digest(repeated(seed, 16 + Int(sum[0]))).prefix(seed.count))
        for round in 0..<rounds {
            var bytes = round % 2 == 1 ? keyPart : sum
            if round % 3 != 0 { bytes += seedPart }
            if round % 7 != 0 { bytes += keyPart }
            bytes += round % 2 == 1 ? sum : keyPart
            sum = digest(bytes)
        }
        let letters = Array("./0123456789ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz")
        var text = "$5$\(salt)$"
        for group in 0...10 {
            let places = group < 10 ? [0, 10, 20].map { (group * 21 + $0) % 30 } : [31, 30]
            let number = places.reduce(0) { $0 << 8 | Int(sum[$1]) }
            for step in 0...places.count { text.append(letters[number >> (6 * step) & 63]) }
        }
        return text
    }
}
