using System.Runtime.Serialization;
using System.Text.Json;
using System.Text.Json.Serialization;
using System.Xml.Serialization;
using Microsoft.Extensions.Logging.Abstractions;

namespace Kvorum.Client.Tests;

/// <summary>A field marked as not serialized is not stored. Such a property is stored only if it says so.</summary>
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
    public void A_property_that_only_other_serializers_ignore_is_refused_even_with_the_option_off()
    {
        var lenient = new ChangedValuePolicy(NullLogger.Instance, refuses: false);
        var withFields = new JsonSerializerOptions { IncludeFields = true };

        Assert.Contains("Login.Password at $.password", Refusal(new Login { Password = "secret" }));
        Assert.Contains("[System.Text.Json.Serialization.JsonIgnore]", Refusal(new Login()));
        Assert.Contains("Login.Password", Refusal(new List<object> { (1, new Login()) }));
        Assert.Contains("OtherLogin.Password", Refusal(new OtherLogin(Password: "secret")));
        Assert.Contains("RuntimeLogin.Password", Refusal(new RuntimeLogin(Password: "secret")));
        Assert.Contains("Unread.Runtime", Refusal(new Unread(), withFields));
        Assert.Throws<ArgumentException>(() => new JsonValueSerializer<Login>(Marks.Default.Login).Serialize(new()));
        Assert.Null(Copy(new IgnoredLogin { Password = "secret" }).Password);

        string Refusal<T>(T value, JsonSerializerOptions? options = null)
            where T : notnull => Assert.Throws<ArgumentException>(
            () => new JsonValueSerializer<T>(options).Json.Write(value, lenient)).Message;
    }

    [Fact]
    public void A_stored_value_with_a_marked_property_is_still_read_and_found_in_a_set()
    {
        const string Stored = """{"password":"secret"}""";
        var serializer = new JsonValueSerializer<Login>();

        var login = serializer.Deserialize(Stored);

        Assert.Equal("secret", login.Password);
        Assert.Equal(Stored, serializer.Json.WriteMember(login, isStored: false).Bytes.ToString());
    }

    [Fact]
    public void Marked_properties_that_are_included_are_stored()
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
            new JsonValueSerializer<Computed>().Json.WriteMember(value, isStored: false).Bytes.ToString());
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
        [JsonInclude]
        public string? Runtime { get; set; }

        [IgnoreDataMember]
        [JsonInclude]
        public string? Contract { get; set; }

        [XmlIgnore]
        public string? Xml { get; init; }

        [JsonNet.JsonIgnore]
        [JsonInclude]
        public string? Other { get; set; }

        public static Settable Filled() => new() { Runtime = "a", Contract = "b", Xml = "c", Other = "d" };
    }

    internal sealed class Constructed(string bound)
    {
        [IgnoreDataMember]
        [JsonInclude]
        public string Bound { get; } = bound;
    }

    internal sealed class Guarded
    {
        [IgnoreDataMember]
        [JsonInclude]
        public string Secret { get; private set; } = "";

        [IgnoreDataMember]
        [JsonInclude]
        [JsonObjectCreationHandling(JsonObjectCreationHandling.Populate)]
        public List<string> Filled { get; } = [];

        public Guarded With(string secret)
        {
            Secret = secret;
            return this;
        }
    }

    internal sealed class Login
    {
        [IgnoreDataMember]
        public string? Password { get; set; }
    }

    internal sealed class IgnoredLogin
    {
        [IgnoreDataMember]
        [JsonIgnore]
        public string? Password { get; set; }
    }

    internal sealed record OtherLogin([property: JsonNet.JsonIgnore] string Password);

    internal sealed record RuntimeLogin([field: NonSerialized] string Password);

    /// <summary>Json.NET's attribute is found by its name.</summary>
    internal static class JsonNet
    {
        [AttributeUsage(AttributeTargets.Field | AttributeTargets.Property)]
        internal sealed class JsonIgnoreAttribute : Attribute;
    }

    [JsonSerializable(typeof(Unread))]
    [JsonSerializable(typeof(Login))]
    internal sealed partial class Marks : JsonSerializerContext;
}
