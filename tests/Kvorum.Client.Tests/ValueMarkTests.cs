using System.Runtime.Serialization;
using System.Text.Json;
using System.Text.Json.Serialization;
using System.Xml.Serialization;

namespace Kvorum.Client.Tests;

/// <summary>A field marked as not serialized is not stored. Properties are stored as in every release.</summary>
public sealed partial class ValueMarkTests
{
    [Fact]
    public void Marked_fields_are_not_stored()
    {
        var value = new Unread { Id = 1, Runtime = "x", Contract = "x", Other = "x", Own = "x" };

        Assert.Equal("""{"id":1}""", new JsonValueSerializer<Unread>().Serialize(value).ToString());
        Assert.Equal("""{"Id":1}""", new JsonValueSerializer<Unread>(Marks.Default.Unread).Serialize(value).ToString());
    }

    [Fact]
    public void Marked_properties_that_a_read_restores_are_stored()
    {
        Assert.Equal(Settable.Filled(), Copy(Settable.Filled()));
        Assert.Equal("x", Copy(new Constructed("x")).Bound);
        Assert.Equal(["x"], Copy(new Guarded { Filled = { "x" } }).Filled);
        Assert.Equal("x", Copy(new Guarded().With("x")).Secret);
    }

    [Fact]
    public void A_field_that_only_XML_ignores_is_stored() =>
        Assert.Equal(TimeSpan.FromHours(1), Copy(new Timed { Timeout = TimeSpan.FromHours(1) }).Timeout);

    [Fact]
    public void A_member_of_a_set_keeps_its_identity()
    {
        var value = new Computed { Id = 1, Tokens = { "x" } };

        Assert.Equal(
            JsonSerializer.Serialize(value, JsonSerializerOptions.Web),
            new JsonValueSerializer<Computed>().Json.WriteMember(value, isStored: true).Bytes.ToString());
    }

    private static T Copy<T>(T value)
        where T : notnull => new JsonValueSerializer<T>().Deserialize(new JsonValueSerializer<T>().Serialize(value));

    internal sealed class Unread
    {
        [NonSerialized]
        public string? Runtime;

        [IgnoreDataMember]
        public string? Contract;

        [JsonNet.JsonIgnore]
        public string? Other;

        [JsonIgnore]
        public string? Own;

        public int Id { get; set; }
    }

    internal sealed class Timed
    {
        [XmlIgnore]
        public TimeSpan Timeout;
    }

    internal sealed class Computed
    {
        public int Id { get; set; }

        [field: NonSerialized]
        public List<string> Tokens { get; } = [];

        [IgnoreDataMember]
        public string Shown => $"{Id}";

        [XmlIgnore]
        public int Twice => Id * 2;

        [JsonNet.JsonIgnore]
        public int Thrice => Id * 3;
    }

    internal sealed record Settable
    {
        [field: NonSerialized]
        public string? Runtime { get; set; }

        [IgnoreDataMember]
        public string? Contract { get; set; }

        [XmlIgnore]
        public string? Xml { get; init; }

        [JsonNet.JsonIgnore]
        public string? Other { get; set; }

        public static Settable Filled() => new() { Runtime = "a", Contract = "b", Xml = "c", Other = "d" };
    }

    internal sealed class Constructed(string bound)
    {
        [IgnoreDataMember]
        public string Bound { get; } = bound;
    }

    internal sealed class Guarded
    {
        [IgnoreDataMember]
        public string Secret { get; private set; } = "";

        [IgnoreDataMember]
        [JsonObjectCreationHandling(JsonObjectCreationHandling.Populate)]
        public List<string> Filled { get; } = [];

        public Guarded With(string secret)
        {
            Secret = secret;
            return this;
        }
    }

    /// <summary>Json.NET's attribute is found by its name.</summary>
    internal static class JsonNet
    {
        [AttributeUsage(AttributeTargets.Field | AttributeTargets.Property)]
        internal sealed class JsonIgnoreAttribute : Attribute;
    }

    [JsonSerializable(typeof(Unread))]
    internal sealed partial class Marks : JsonSerializerContext;
}
