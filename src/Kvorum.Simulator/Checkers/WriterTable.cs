namespace Kvorum.Simulator;

/// <summary>
/// Lookup tables for a history: which operation wrote each value, and which changes with a known revision each key has.
/// </summary>
internal sealed class WriterTable
{
    /// <summary>Marks a value that several operations wrote, so that its writer cannot be identified.</summary>
    public const int Several = -2;

    private readonly TotalOrder _order;
    private readonly Dictionary<long, int> _values = [];
    private readonly Dictionary<long, int> _items = [];
    private readonly List<Change>[] _changes;
    private readonly bool[] _mayVanish;
    private readonly HashSet<long> _claimed = [];

    public WriterTable(TotalOrder order)
    {
        _order = order;
        _changes = new List<Change>[order.Compiled.KeyCount];
        for (var key = 0; key < _changes.Length; key++)
        {
            _changes[key] = [];
        }

        _mayVanish = new bool[_changes.Length];
        for (var index = 0; index < order.Changes.Length; index++)
        {
            AddValues(index);
        }

        foreach (var index in order.Placed)
        {
            AddChanges(index);
        }

        foreach (var index in order.Unknown)
        {
            foreach (var step in order.Compiled.Steps(index))
            {
                _mayVanish[step.Key] |= step.Kind == StepKind.Delete;
            }
        }
    }

    /// <summary>
    /// Returns the index of the operation that wrote this value to the key, <see cref="Several"/> if more than one did,
    /// or null if none did.
    /// </summary>
    public int? WriterOf(int key, int value)
    {
        var values = _order.Compiled.Values;
        var writers = values.Length(value) > 0 ? _items : _values;
        var id = values.Length(value) > 0 ? values.LastItem(value) : value;
        return writers.TryGetValue(Pair(key, id), out var writer) ? writer : null;
    }

    /// <summary>The last change of a key with a revision up to <paramref name="revision"/>.</summary>
    public Change? LastChange(int key, long revision)
    {
        var changes = _changes[key];
        var low = 0;
        var high = changes.Count;
        while (low < high)
        {
            var middle = (low + high) / 2;
            if (_order[changes[middle].Place].Revision <= revision)
            {
                low = middle + 1;
            }
            else
            {
                high = middle;
            }
        }

        return low == 0 ? null : changes[low - 1];
    }

    /// <summary>Whether an operation with unknown outcome may have deleted the key.</summary>
    public bool MayVanish(int key) => _mayVanish[key];

    /// <summary>Whether any write or append in the history received a response with this revision.</summary>
    public bool IsClaimed(long revision) => _claimed.Contains(revision);

    /// <summary>
    /// Returns the newest revision whose state a read step may observe. That is the operation's own revision, or the
    /// previous revision if a later step of the operation changes the key. Returns null if an earlier step changed the
    /// key, because the read then sees that change.
    /// </summary>
    public long? ReadsAt(int index, int stepIndex)
    {
        var steps = _order.Compiled.Steps(index);
        var revision = _order[index].Revision;
        for (var i = 0; i < steps.Length; i++)
        {
            if (steps[i].Key == steps[stepIndex].Key
                && steps[i].Kind is StepKind.Write or StepKind.Append or StepKind.Delete)
            {
                return i < stepIndex ? null : revision - 1;
            }
        }

        return revision;
    }

    private static long Pair(int key, int id) => ((long)key << 32) | (uint)id;

    private static void Add(Dictionary<long, int> writers, long pair, int index)
    {
        if (!writers.TryAdd(pair, index) && writers[pair] != index)
        {
            writers[pair] = Several;
        }
    }

    private void AddValues(int index)
    {
        var values = _order.Compiled.Values;
        foreach (var step in _order.Compiled.Steps(index))
        {
            if (step.Kind == StepKind.Append)
            {
                Add(_items, Pair(step.Key, step.Argument), index);
            }
            else if (step.Kind == StepKind.Write)
            {
                Add(_values, Pair(step.Key, step.Argument), index);
                for (var list = step.Argument; values.Length(list) > 0; list = values.Shorter(list))
                {
                    Add(_items, Pair(step.Key, values.LastItem(list)), index);
                }
            }
        }
    }

    private void AddChanges(int index)
    {
        if (_order.Changes[index] == ChangeKind.None)
        {
            return;
        }

        if (_order.Changes[index] == ChangeKind.Sure)
        {
            _claimed.Add(_order[index].Revision);
        }

        foreach (var step in _order.Compiled.Steps(index))
        {
            if (step.Kind is StepKind.Write or StepKind.Append or StepKind.Delete)
            {
                _changes[step.Key].Add(new Change(index, step.Kind != StepKind.Delete));
            }
        }
    }

    /// <param name="IsPresent">Whether the key existed after the change.</param>
    internal readonly record struct Change(int Place, bool IsPresent);
}
