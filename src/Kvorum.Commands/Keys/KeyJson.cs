using System.Text.Json.Nodes;
using Kvorum.Client;

namespace Kvorum.Commands.Keys;

/// <summary>The JSON form of a key-value pair, shared by all commands.</summary>
internal static class KeyJson
{
    public static JsonObject Of(KeyValue item, bool isKeyOnly = false) => new JsonObject().With(item, isKeyOnly);

    public static JsonObject With(this JsonObject json, KeyValue item, bool isKeyOnly = false)
    {
        json.With("key", item.Key);
        if (!isKeyOnly)
        {
            json.With("value", item.Value);
        }

        json["create_revision"] = item.CreateRevision;
        json["mod_revision"] = item.ModRevision;
        json["version"] = item.Version;
        return json.WithOptional("lease", item.LeaseId == 0 ? null : LeaseText.Of(item.LeaseId));
    }
}
