extension Docker.Image {
    /// Fields that clients expect when they inspect an image, and that carry no information here.
    ///
    /// Docker's newest versions omit `ContainerConfig`, but Compose v1 needs it to recreate a container: it reads the
    /// image's declared volumes from it.
    public func defaults() throws -> JSONValue {
        [
            "Author": "", "Comment": "", "ContainerConfig": try JSONValue(encoding: Config), "DockerVersion": "",
            "GraphDriver": ["Data": nil, "Name": "overlay2"], "Parent": "",
            "Config": ["OnBuild": nil, "Volumes": nil],
        ]
    }
}
