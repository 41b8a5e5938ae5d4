namespace Kvorum.Kv;

/// <summary>A point-in-time copy of the client sessions, for a snapshot.</summary>
internal sealed class SessionCapture(SessionTable.Session[] sessions, SessionTable.RecordedResponse[] responses)
{
    public ref readonly SessionTable.RecordedResponse Response(int slot) => ref responses[slot];

    public ref readonly SessionTable.Session Session(int slot) => ref sessions[slot];

    /// <summary>
    /// Returns the indexes of the slots that hold a session, least recently used first. This order is the same on every
    /// replica.
    /// </summary>
    public int[] SortSlots()
    {
        int[] slots = [.. Enumerable.Range(0, sessions.Length).Where(slot => sessions[slot].Owner is not null)];
        Array.Sort(slots, (left, right) => sessions[left].LastUsed.CompareTo(sessions[right].LastUsed));
        return slots;
    }
}
