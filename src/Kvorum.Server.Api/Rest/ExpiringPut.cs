using System.Buffers.Binary;
using System.Security.Cryptography;
using Kvorum.Kv;
using Kvorum.Node;
using Kvorum.Server.Auth;
using Kvorum.Server.Http;
using Kvorum.Server.Requests;

namespace Kvorum.Server.Api.Rest;

/// <summary>
/// Writes a key with a TTL. If the cluster version is too old to do that in one command, it uses a separate lease.
/// </summary>
internal static class ExpiringPut
{
    /// <param name="write">Proposes the put, and throws a <see cref="ProblemException"/> if it is not applied.</param>
    public static async Task<CommandResult> RunAsync(
        ClientRequest request, Put put, SessionStamp? session, Func<Put, Task<CommandResult>> write)
    {
        try
        {
            return await write(put).ConfigureAwait(false);
        }
        catch (ClusterVersionException) when (put.TtlSeconds > 0)
        {
            // The cluster version is too old for a put with a TTL, so grant a lease and attach the key to it.
        }

        await request.Caller.RequireAsync(new AccessRequirement(Access.User, put)).ConfigureAwait(false);
        var lease = LeaseOf(put, session);
        var grant = await request.ProposeAsync(new LeaseGrant(lease, put.TtlSeconds)).ConfigureAwait(false);
        if (grant.Status is not CommandStatus.LeaseExists)
        {
            ProblemWriter.Check(grant.Status, grant.Revision);
        }

        try
        {
            return await write(put with { Lease = lease, TtlSeconds = 0 }).ConfigureAwait(false);
        }
        catch (ProblemException e) when (
            grant.Status is CommandStatus.Ok && (session is null || e.Problem == Problem.PreconditionFailed))
        {
            // The put failed, so revoke the unused lease. This is safe because no other attempt of this request can
            // have attached the key to it.
            await request.ProposeAsync(new LeaseRevoke(lease)).ConfigureAwait(false);
            throw;
        }
    }

    /// <summary>
    /// Chooses the lease id. If the request has a client session, the id is deterministic, because a retry that used a
    /// different lease id would be treated as a different request.
    /// </summary>
    private static long LeaseOf(Put put, SessionStamp? session)
    {
        Span<byte> bytes = stackalloc byte[24];
        RandomNumberGenerator.Fill(bytes);
        if (session is { } stamp)
        {
            BinaryPrimitives.WriteUInt128LittleEndian(bytes, stamp.Client);
            BinaryPrimitives.WriteInt64LittleEndian(bytes[16..], put.TtlSeconds);
        }

        var hash = SHA256.HashData([.. bytes, .. put.Key.Span]);
        return Math.Max(1, BinaryPrimitives.ReadInt64LittleEndian(hash) & long.MaxValue);
    }
}
