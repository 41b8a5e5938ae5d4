namespace Kvorum.Simulator;

/// <summary>The part of an operation that concerns a single key.</summary>
/// <param name="Steps">The steps on this key.</param>
/// <param name="Bit">The operation's index among those of this key. Completed operations come first.</param>
/// <param name="ChecksFailure">
/// Whether all of the operation's comparisons are on this key. If so, and the operation failed, at least one comparison
/// must be false for this key's value.
/// </param>
internal sealed record KeyOperation(Operation Operation, CompiledStep[] Steps, int Bit, bool ChecksFailure)
{
    /// <summary>
    /// The index of an earlier operation of unknown outcome that is indistinguishable from this one; −1 for none. The
    /// search tries this operation only after the earlier one, because the opposite order would give the same result.
    /// </summary>
    public int Twin { get; init; } = -1;

    public bool IsUnknown => Operation.Outcome == OperationOutcome.Unknown;

    /// <summary>
    /// Whether this is a blind write: neither its effect nor its response depends on the previous state.
    /// </summary>
    public bool IsBlind { get; } = (Operation.Outcome == OperationOutcome.Unknown || Operation.Succeeded)
        && Array.Exists(Steps, IsOverwrite)
        && Array.TrueForAll(Steps, step => IsOverwrite(step) || step is { Kind: StepKind.Read, IsSeen: false });

    /// <summary>
    /// Whether the operation completed and changes nothing wherever it is ordered, because it only reads and compares,
    /// or because its comparison failed.
    /// </summary>
    public bool IsReader { get; } = Operation.Outcome != OperationOutcome.Unknown && (!Operation.Succeeded
        || Array.TrueForAll(Steps, step => step.Kind is StepKind.Read or StepKind.CompareValue));

    /// <summary>Computes the key's state after this operation takes effect on <paramref name="state"/>.</summary>
    /// <returns>
    /// False if the response would differ, or if an operation of unknown outcome would change nothing.
    /// </returns>
    public bool TryApply(ValueTable values, int state, out int after) =>
        TryReplay(values, state, out after) && (!IsUnknown || after != state);

    /// <summary>Computes the state after this operation, which may equal the previous state.</summary>
    /// <returns>
    /// False if the recorded response is impossible in this state, or if the operation has an unknown outcome and could
    /// not take effect in this state.
    /// </returns>
    public bool TryReplay(ValueTable values, int state, out int after)
    {
        after = state;
        var holds = true;
        foreach (var step in Steps)
        {
            holds &= step.Kind != StepKind.CompareValue || step.Argument == state;
        }

        var isFailed = !IsUnknown && !Operation.Succeeded;
        if (isFailed ? ChecksFailure && holds : !holds)
        {
            return false;
        }

        foreach (var step in Steps)
        {
            if (!TryStep(values, step, isFailed, ref after))
            {
                return false;
            }
        }

        return true;
    }

    /// <summary>
    /// Whether this operation writes the value that a read returned, or appends that value's last item.
    /// </summary>
    public bool Makes(ValueTable values, CompiledStep read)
    {
        foreach (var step in Steps)
        {
            if (step.Key == read.Key && (step.Kind == StepKind.Write
                ? step.Argument == read.SeenValue
                : step.Kind == StepKind.Append && step.Argument == values.LastItem(read.SeenValue)))
            {
                return true;
            }
        }

        return false;
    }

    private static bool IsOverwrite(CompiledStep step) => step.Kind is StepKind.Write or StepKind.Delete;

    private static bool TryStep(ValueTable values, in CompiledStep step, bool isFailed, ref int state)
    {
        if (step.Kind == StepKind.Read)
        {
            return !step.IsSeen || step.SeenValue == state;
        }

        if (isFailed || step.Kind == StepKind.CompareValue)
        {
            return true;
        }

        state = step.Kind switch
        {
            StepKind.Write => step.Argument,
            StepKind.Append => values.Append(state, step.Argument),
            _ => ValueTable.Absent,
        };
        return step.Kind != StepKind.Append || (state != ValueTable.Refused
            && (!step.IsSeen || step.SeenLength == 0 || step.SeenLength == values.Length(state)));
    }
}

/// <summary>Splits a history into a separate history for each key.</summary>
internal static class KeyHistory
{
    /// <summary>
    /// Lists each key's operations: first the completed ones, then those of unknown outcome, each in invocation order.
    /// </summary>
    public static List<KeyOperation>[] Split(CompiledHistory history)
    {
        var keys = new List<KeyOperation>[history.KeyCount];
        for (var key = 0; key < keys.Length; key++)
        {
            keys[key] = [];
        }

        var indexes = Enumerable.Range(0, history.Operations.Count)
            .Where(index => IsJudged(history.Operations[index]))
            .OrderBy(index => history.Operations[index].Outcome)
            .ThenBy(index => history.Operations[index].Invoked);
        foreach (var index in indexes)
        {
            Add(history, index, keys);
        }

        for (var key = 0; key < keys.Length; key++)
        {
            keys[key] = WithTwins(history.Values, WithoutUnseen(keys[key]));
        }

        return keys;
    }

    private static bool IsJudged(Operation operation) =>
        !operation.IsLocal && (operation.Outcome == OperationOutcome.Done
            || (operation.Outcome == OperationOutcome.Unknown && operation.IsWrite));

    private static void Add(CompiledHistory history, int index, List<KeyOperation>[] keys)
    {
        var steps = history.Steps(index).ToArray();
        var compared = steps.Where(step => step.Kind == StepKind.CompareValue).Select(step => step.Key).Distinct();
        var comparesOneKey = compared.Count() == 1;
        foreach (var group in steps.GroupBy(step => step.Key))
        {
            CompiledStep[] own = [.. group];
            var checksFailure = comparesOneKey && own.Any(step => step.Kind == StepKind.CompareValue);
            keys[group.Key].Add(
                new KeyOperation(history.Operations[index], own, keys[group.Key].Count, checksFailure));
        }
    }

    /// <summary>
    /// Removes the writes of unknown outcome whose values no client saw, because each of them would double the search
    /// space. Removes nothing if the key has an append or a failed comparison, whose result could depend on such a
    /// write.
    /// </summary>
    private static List<KeyOperation> WithoutUnseen(List<KeyOperation> operations)
    {
        var seen = new HashSet<int>();
        foreach (var operation in operations)
        {
            foreach (var step in operation.Steps)
            {
                if (step.Kind == StepKind.Append || operation is { ChecksFailure: true, Operation.Succeeded: false })
                {
                    return operations;
                }

                seen.Add(step.Kind == StepKind.Read && step.IsSeen ? step.SeenValue : ValueTable.Absent);
                seen.Add(step.Kind == StepKind.CompareValue ? step.Argument : ValueTable.Absent);
            }
        }

        return [.. operations
            .Where(operation => !operation.IsUnknown || !operation.Steps.All(step =>
                step.Kind == StepKind.CompareValue || (step.Kind == StepKind.Write && !seen.Contains(step.Argument))))
            .Select((operation, bit) => operation with { Bit = bit })];
    }

    /// <summary>
    /// Finds operations of unknown outcome that are interchangeable, and sets each one's <c>Twin</c> to the previous
    /// one of its kind. Deletes are interchangeable, as are writes, or appends, of values that no client saw.
    /// </summary>
    private static List<KeyOperation> WithTwins(ValueTable values, List<KeyOperation> operations)
    {
        var seen = new HashSet<int>();
        var seenItems = new HashSet<int>();
        foreach (var step in operations.SelectMany(operation => operation.Steps))
        {
            var value = step.Kind == StepKind.CompareValue ? step.Argument : step.IsSeen ? step.SeenValue : 0;
            for (; value > ValueTable.Absent; value = values.Shorter(value))
            {
                if (!seen.Add(value))
                {
                    break; // Its prefixes have been recorded too.
                }

                seenItems.Add(values.LastItem(value));
            }
        }

        var twins = new Dictionary<StepKind, int>();
        for (var i = 0; i < operations.Count; i++)
        {
            var changes = operations[i].Steps.Where(step => step.Kind != StepKind.Read).ToArray();
            if (!operations[i].IsUnknown || changes.Length != 1 || changes[0].Kind == StepKind.CompareValue
                || (changes[0].Kind == StepKind.Write && seen.Contains(changes[0].Argument))
                || (changes[0].Kind == StepKind.Append && seenItems.Contains(changes[0].Argument)))
            {
                continue;
            }

            operations[i] = operations[i] with { Twin = twins.GetValueOrDefault(changes[0].Kind, -1) };
            twins[changes[0].Kind] = operations[i].Bit;
        }

        return operations;
    }

    /// <summary>
    /// Returns the longest list that any read of this key returned, or <c>Absent</c> if the key is also overwritten or
    /// deleted. If the key is only appended to, each of its values must be a prefix of that list, or be longer than
    /// that list.
    /// </summary>
    public static int LongestList(ValueTable values, List<KeyOperation> operations)
    {
        var longest = ValueTable.Absent;
        foreach (var operation in operations)
        {
            foreach (var step in operation.Steps)
            {
                if (step.Kind is StepKind.Write or StepKind.Delete)
                {
                    return ValueTable.Absent;
                }

                var isRead = step is { Kind: StepKind.Read, IsSeen: true };
                longest = isRead && values.Length(step.SeenValue) > values.Length(longest) ? step.SeenValue : longest;
            }
        }

        return longest;
    }
}
