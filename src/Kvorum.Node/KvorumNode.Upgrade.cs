namespace Kvorum.Node;

/// <summary>
/// The part of the node that finalizes an upgrade. It calls the <see cref="VersionFence"/> on behalf of the public API,
/// the peer handshake and the replica. That class refuses peers whose build is too old.
/// </summary>
internal sealed partial class KvorumNode
{
    private readonly VersionFence _fence;

    internal PeerVersions Versions => _fence.Own;

    public async Task FinalizeUpgradeAsync(TimeSpan timeout, CancellationToken cancellationToken)
    {
        var start = _time.GetTimestamp();
        var version = _options.SupportedVersion;

        // The membership must be current.
        await _queries.CatchUpAsync(timeout, cancellationToken).ConfigureAwait(false);
        if (Status.ClusterVersion < version && BeginFinalizing() is { } obstacles)
        {
            throw new ClusterVersionException($"Cannot finalize cluster version {version}. {obstacles}");
        }

        await WaitForAsync(status => status.ClusterVersion >= version || status.Role is NodeRole.Stopped
            || _time.GetElapsedTime(start) > timeout).WaitAsync(cancellationToken).ConfigureAwait(false);
        if (Status.ClusterVersion < version)
        {
            throw new OutcomeUnknownException(
                "not every member confirmed the upgrade in time. Finalization continues, and repeating it is safe");
        }
    }

    /// <returns>Null if finalization has begun; otherwise a text that tells the operator what to do first.</returns>
    internal string? BeginFinalizing()
    {
        var obstacles = VersionChecks.Obstacles(Status, _options.SupportedVersion);
        if (obstacles is null)
        {
            _fence.Raise(_options.SupportedVersion);
            _replicaWorker.Wake();
        }

        return obstacles;
    }

    /// <summary>
    /// Returns why a peer is refused, or null to accept it. The peer's version is checked first, so that the
    /// incarnation (data directory id) of a peer with an incompatible build is never recorded.
    /// </summary>
    private string? Admit(in PeerHello hello) =>
        hello.ClusterId == _options.ClusterId && _fence.Refusal(hello) is { } reason
            ? $"member {VersionChecks.NameOf(Status, hello.Node)} {reason}"
            : _ledger.Judge(hello) ?? _fence.Accept(hello);

    private void TurnFence()
    {
        if (_parts.Running is { } running
            && _fence.Turn(running.Raft, _ledger.Reachable, running.Replica.Now) is { } command)
        {
            _proposals.Add(command);
        }
    }
}
