package import EnginePorts

/// The disk usage of images, counting shared layers once.
package struct LayerUse {
    package private(set) var totalBytes: Int64 = 0
    /// The number of images that use each layer.
    private var users: [String: Int] = [:]

    /// - Parameter others: layers to exclude from the total.
    package init(_ images: [ImageRecord], except others: Set<String> = []) {
        for image in images {
            // Without layer sizes, count the whole image.
            guard !image.layerSizes.isEmpty else {
                totalBytes += image.sizeBytes
                continue
            }
            // The image's configuration is not shared.
            totalBytes += max(0, image.sizeBytes - image.layerSizes.reduce(0, +))
            for (layer, bytes) in LayerUse.layers(of: image) {
                users[layer, default: 0] += 1
                if users[layer] == 1, !others.contains(layer) { totalBytes += bytes }
            }
        }
    }

    package func sharedBytes(of image: ImageRecord) -> Int64 {
        LayerUse.layers(of: image).reduce(0) { $0 + (users[$1.key, default: 0] > 1 ? $1.value : 0) }
    }

    private static func layers(of image: ImageRecord) -> [String: Int64] {
        Dictionary(zip(image.layers, image.layerSizes)) { first, _ in first }
    }
}
