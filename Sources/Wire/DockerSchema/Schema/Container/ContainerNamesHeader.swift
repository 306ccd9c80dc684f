extension Docker {
    /// Not in Docker's API. With the value `0`, a name in `/containers/{name}` is no `container_name` of a compose file,
    /// so that a client can try the name's other meanings first. With `1`, it has tried them.
    public static let containerNamesHeader = "X-Swarm-Container-Names"
}
