using System.Text.Json;
using Kvorum.Node;
using Kvorum.Server.Requests;
using Kvorum.Server.Settings;

namespace Kvorum.Server.Hosting.Dashboard;

/// <summary>
/// Determines from the other members' recorded events when an unreachable member was last in contact.
/// </summary>
internal sealed class LastContact(string name)
{
    /// <summary>
    /// The longest that TCP takes to detect a dead link. If a member's last message arrived at most this long before
    /// the disconnection, the message's time is taken as the last contact, because it is closer to the actual failure.
    /// </summary>
    private const long DetectionMillisecondsMax = 2 * PeerLimits.UnacknowledgedMillisecondsMax;

    private long _receivedAt;
    private long _disconnectedAt;

    /// <summary>The time of the last contact; null if no member has recorded it.</summary>
    public DateTimeOffset? Time =>
        (_disconnectedAt - _receivedAt > DetectionMillisecondsMax ? _disconnectedAt : _receivedAt) is > 0 and var time
            ? DateTimeOffset.FromUnixTimeMilliseconds(time)
            : null;

    /// <summary>
    /// Finds the time of the last contact with a member. It queries all other members, because only the leader notices
    /// a frozen follower.
    /// </summary>
    public static async Task<DateTimeOffset?> FindAsync(ServerContext context, ulong node, CancellationToken cancel)
    {
        var contact = new LastContact(context.Members.NameOf(node));
        await new RecordingFile(context, isHistory: true).ReadAsync(
            other => other != node, static _ => { }, AddAsync, cancel).ConfigureAwait(false);
        return contact.Time;

        ValueTask AddAsync(ReadOnlyMemory<byte> line)
        {
            contact.Add(line);
            return default;
        }
    }

    /// <summary>Processes one history event. Events must be added in time order.</summary>
    public void Add(ReadOnlyMemory<byte> line)
    {
        try
        {
            using var document = JsonDocument.Parse(line);
            if (document.RootElement.TryGetProperty("peer"u8, out var peer) && peer.ValueEquals(name))
            {
                Add(document.RootElement);
            }
        }
        catch (Exception error) when (error is JsonException or InvalidOperationException or KeyNotFoundException)
        {
            // Skip an event of an unknown form, as every reader of recordings does.
        }
    }

    private void Add(JsonElement historyEvent)
    {
        var time = (long)historyEvent.GetProperty("t"u8).GetDouble();
        if (historyEvent.GetProperty("event"u8).ValueEquals(PeerContacts.Regained))
        {
            _receivedAt = 0;
            _disconnectedAt = 0;
        }
        else if (historyEvent.TryGetProperty("silent"u8, out var silent))
        {
            _receivedAt = Math.Max(_receivedAt, time - (long)silent.GetDouble());
        }
        else if (historyEvent.TryGetProperty("disconnected"u8, out _))
        {
            _disconnectedAt = time;
        }
    }
}
