namespace Kvorum.Commands.Client;

/// <summary>Reads a value from a command-line argument, or from stdin if the argument is '-'.</summary>
internal static class ValueInput
{
    /// <summary>
    /// The size of the largest value that a node can accept, even with the highest allowed --max-request-bytes.
    /// </summary>
    private static readonly int BytesMax = Kv.CommandLimits.Ceiling.ValueBytes;

    public static async Task<byte[]> ReadAsync(string value, CancellationToken cancel)
    {
        if (value != "-")
        {
            return System.Text.Encoding.UTF8.GetBytes(value);
        }

        using var input = Console.OpenStandardInput();
        using var whole = new MemoryStream();
        var block = new byte[64 * 1024];
        for (var count = 1; count > 0 && whole.Length <= BytesMax;)
        {
            count = await input.ReadAsync(block, cancel).ConfigureAwait(false);
            whole.Write(block, 0, count);
        }

        return whole.Length <= BytesMax
            ? whole.ToArray()
            : throw new UsageException($"The value on stdin is too large: expected at most {BytesMax} bytes.");
    }
}
