namespace Kvorum.Kv;

/// <summary>
/// Counts the leases and client sessions that one user owns, even after the user is deleted. Any thread may read it.
/// </summary>
internal sealed class Holder
{
    internal Holder(string name) => Name = name;

    /// <summary>
    /// The user's name; empty for leases and sessions created without authentication or before cluster version 6.
    /// </summary>
    public string Name { get; }

    public int Leases { get => Volatile.Read(ref field); internal set => Volatile.Write(ref field, value); }

    /// <summary>Approximate memory of the leases and their lists of keys.</summary>
    public long LeaseBytes { get => Volatile.Read(ref field); internal set => Volatile.Write(ref field, value); }

    public int Sessions { get => Volatile.Read(ref field); internal set => Volatile.Write(ref field, value); }

    /// <summary>Approximate memory of the sessions and their results.</summary>
    public long SessionBytes { get => Volatile.Read(ref field); internal set => Volatile.Write(ref field, value); }

    /// <summary>
    /// The ids of the user's leases; null if the user name is empty. Access it only on the thread that applies log
    /// entries.
    /// </summary>
    internal SortedSet<long>? LeaseIds => Name.Length == 0 ? null : field ??= [];

    /// <summary>The session table's slot of this user's least recently used session; -1 for none.</summary>
    internal int OldestSession { get; set; } = -1;

    internal int NewestSession { get; set; } = -1;
}

/// <summary>
/// Maps each user's name to that user's <see cref="Holder"/>. Whenever a user is added, the users who have no leases or
/// sessions are removed from the table.
/// </summary>
internal sealed class HolderTable
{
    private volatile Holder[] _holders = [];

    /// <summary>All holders, in ordinal order of their names. Thread-safe.</summary>
    public Holder[] All => _holders;

    /// <summary>Finds a holder by name. Thread-safe.</summary>
    public Holder? Find(string name)
    {
        var holders = _holders;
        return holders.AsSpan().BinarySearch(new ByName(name)) is >= 0 and var index ? holders[index] : null;
    }

    /// <summary>
    /// Returns a user's <c>Holder</c>, adding one if necessary. The caller must record a lease or session in it before
    /// calling this method again, because adding a <c>Holder</c> removes all those that have neither.
    /// </summary>
    public Holder Get(string name)
    {
        if (Find(name) is not { } holder)
        {
            var kept = Array.FindAll(_holders, static other => other.Leases > 0 || other.Sessions > 0);
            var gap = ~kept.AsSpan().BinarySearch(new ByName(name));
            holder = new Holder(name);
            _holders = [.. kept.AsSpan(0, gap), holder, .. kept.AsSpan(gap)];
        }

        return holder;
    }

    public void Clear() => _holders = [];

    private readonly struct ByName(string name) : IComparable<Holder>
    {
        public int CompareTo(Holder? other) => string.CompareOrdinal(name, other?.Name);
    }
}
