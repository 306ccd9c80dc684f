import Dispatch
import Glibc
import Synchronization
import Testing

@testable import ImageStore

/// Builds and pulls that unpack the same layer concurrently.
@Suite(.enabled(if: isRoot, "layers are unpacked by root")) struct LayerRaceTests {
    @Test func concurrentUnpacksOfOneLayerAllSucceed() throws {
        let folder = try TemporaryFolder()
        let layers = try LayerStore(folder: folder.path + "/layers")
        let failures = Mutex<[String]>([])
        for round in 0..<50 {
            var tar = TarWriter()
            tar.file("a", "\(round)")
            let path = try folder.write(tar.finished(), to: "layer")
            DispatchQueue.concurrentPerform(iterations: 4) { _ in
                do {
                    let bytes = try DecompressedBytes(OpenFile(path, O_RDONLY))
                    _ = try layers.unpack(bytes, expecting: nil, isDurable: false)
                } catch { failures.withLock { $0.append("\(error)") } }
            }
        }
        #expect(failures.withLock { $0 } == [])
        #expect(try layers.diffIDs().count == 50)
    }
}
