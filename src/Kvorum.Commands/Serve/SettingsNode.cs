using System.Text.Json;

namespace Kvorum.Commands.Serve;

/// <summary>A scalar, list or mapping of a settings file.</summary>
internal sealed class SettingsNode
{
    public string? Text { get; init; }

    public IReadOnlyList<SettingsNode> Items { get; init; } = [];

    public IReadOnlyList<(string Key, SettingsNode Value)> Entries { get; init; } = [];

    public bool IsMapping { get; init; }

    /// <summary>Whether the node has no value.</summary>
    public bool IsEmpty => Text is null && Items.Count == 0 && !IsMapping;

    /// <summary>A scalar's text, or a list of scalars joined with commas; null for anything else.</summary>
    public string? Joined => Text ?? (IsMapping || Items.Any(item => item.IsMapping || item.Items.Count > 0)
        ? null
        : string.Join(',', Items.Select(item => item.Text)));

    public static SettingsNode Of(JsonElement value) => value.ValueKind switch
    {
        JsonValueKind.Null => new(),
        JsonValueKind.String => new() { Text = value.GetString() },
        JsonValueKind.Array => new() { Items = [.. value.EnumerateArray().Select(Of)] },
        JsonValueKind.Object => new()
        {
            IsMapping = true,
            Entries = [.. value.EnumerateObject().Select(property => (property.Name, Of(property.Value)))],
        },
        _ => new() { Text = value.GetRawText() },
    };
}
