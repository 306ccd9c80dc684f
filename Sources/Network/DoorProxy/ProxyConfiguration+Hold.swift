import ClusterModel

/// The frontends in which requests wait for a task.
///
/// A backend without tasks sends its requests to its hold frontend, and gets them back when their wait ends. The
/// frontend is a backup server, so that this includes requests that the last task has refused. It is disabled
/// while the service has 0 replicas.
extension ProxyConfiguration {
    /// The table whose only entry counts the held requests of all routes: the open ones, and the total in `gpc0`.
    static let holdTable = "hold"
    /// Part of the alert that HAProxy prints when a client's disconnect interrupts a script.
    static let scriptAlert = "Lua function '"

    /// Releases a request once its backend has a server, or holds no more. A worker that is being replaced learns of
    /// neither, so it passes the request on to its successor.
    ///
    /// HAProxy 2.6 cannot wake a Lua action, so requests poll. They take turns, which limits the polls of all together,
    /// and share the backend's statistics, which are the expensive part.
    static let holdScript = """
        local function milliseconds()
          local now = core.now()
          return now.sec * 1000 + now.usec // 1000
        end
        local polls = {}
        local function has_ended(name, now)
          local tick = now // \(ProxyLimits.firstHoldPollMilliseconds)
          if not polls[name] or polls[name].tick ~= tick then
            local servers = core.backends[name]:get_stats()
            polls[name] = { tick = tick, has_ended = servers["act"] > 0 or servers["bck"] == 0 }
          end
          return polls[name].has_ended
        end
        local turn, threads = 0, nil
        core.register_action("hold", { "http-req" }, function(txn, name)
          local now, gap = milliseconds(), 1000 / \(ProxyLimits.holdPollsPerSecond)
          threads = threads or core.get_info()["Nbthread"]
          local deadline = now + \(ProxyLimits.holdSeconds) * 1000
          local pause = \(ProxyLimits.firstHoldPollMilliseconds)
          while now < deadline do
            turn = math.min(math.max(turn, now) + gap * threads, now + gap * \(ProxyLimits.heldRequests))
            core.msleep(math.floor(math.min(math.max(pause, turn - now), deadline - now)))
            now, pause = milliseconds(), math.min(pause + 0.5, \(ProxyLimits.holdPollMilliseconds))
            if has_ended(name, now) or txn.f:stopping() == 1 then
              txn:set_var("txn.held", "released")
              -- A result would stay on the stack, and keep HAProxy from creating the backend's filter.
              return
            end
          end
        end, 1)
        """

    /// Every response of a hold frontend passes the route's backend, which ``ProxyStatistics/responses(of:)`` relies on.
    mutating func addHoldFrontends() {
        section("backend \(Self.holdTable)")
        add("stick-table type integer size 1 store conn_cur,gpc0")
        for route in plan.routes {
            section("frontend \(route.holdFrontend)")
            add(
                """
                bind \(holdAddress(of: route))
                option http-ignore-probes
                http-request set-var(txn.held) str(waiting)
                http-request track-sc0 int(0) table \(Self.holdTable)
                http-request sc-inc-gpc0(0)
                http-request lua.hold \(route.backend) if { sc_conn_cur(0) le \(ProxyLimits.heldRequests) }
                http-request disable-l7-retry
                default_backend \(route.backend)
                """)
            guard route.settings.usesHTTP2 else { continue }
            addTwinConditions()
            add("use_backend \(ProxyPlan.twin(of: route.backend)) if \(Self.twinCondition(of: route))")
        }
    }

    /// The first rules of a route's backend. A released request has passed the others before its wait. Any other end
    /// of the wait ends the request: HAProxy goes on with one whose client has left, which would be held anew.
    static let releaseRules = """
        http-request allow if { var(txn.held) -m str released }
        http-request deny deny_status 503 if { var(txn.held) -m found }
        """

    /// Abstract sockets belong to the node's network namespace, which no container is in.
    func holdAddress(of route: ProxyPlan.Route) -> String {
        "abns@\(route.backend)" + (route.settings.usesHTTP2 ? ".h2 proto h2" : "")
    }
}
