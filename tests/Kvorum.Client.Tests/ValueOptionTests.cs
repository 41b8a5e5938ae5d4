using System.Buffers;
using System.Runtime.Serialization;
using System.Text.Json;
using System.Text.Json.Serialization;

namespace Kvorum.Client.Tests;

/// <summary>Values under a caller's reference handler or converter.</summary>
public sealed class ValueOptionTests
{
    private static readonly JsonSerializerOptions Preserving = new() { ReferenceHandler = ReferenceHandler.Preserve };

    private static readonly JsonSerializerOptions IgnoringCycles =
        new() { ReferenceHandler = ReferenceHandler.IgnoreCycles };

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void A_field_that_JSON_cannot_write_is_left_out_under_a_reference_handler(bool preserves)
    {
        var options = preserves ? Preserving : IgnoringCycles;
        var (serializer, value) = (new JsonValueSerializer<Search>(options), new Search { Id = 1 });

        Assert.Equal(JsonSerializer.Serialize(value, options), serializer.Serialize(value).ToString());
        Assert.Equal(serializer.Serialize(value), serializer.Json.WriteMember(value, isStored: false).Bytes);
        Assert.Throws<ArgumentException>(() => serializer.Serialize(new() { Best = double.NaN }));
    }

    [Fact]
    public void An_ignored_cycle_through_a_field_is_written_as_null()
    {
        var options = new JsonSerializerOptions { ReferenceHandler = ReferenceHandler.IgnoreCycles };
        var root = new Node();
        root.Children.Add(new() { Owner = root, Parent = root });

        Assert.Equal(
            JsonSerializer.Serialize(root, WithFields()),
            new JsonValueSerializer<Node>(options).Serialize(root).ToString());

        JsonSerializerOptions WithFields() => new(options) { IncludeFields = true };
    }

    [Fact]
    public void A_field_whose_object_lists_its_owner_is_stored_when_cycles_are_ignored()
    {
        var (serializer, child) = (new JsonValueSerializer<Node>(IgnoringCycles), new Node { Parent = new() });
        child.Parent.Children.Add(child);

        var parent = serializer.Deserialize(serializer.Serialize(child)).Parent;

        Assert.Null(Assert.Single(Assert.IsType<Node>(parent).Children));
    }

    [Fact]
    public void A_converter_reads_a_marked_get_only_property()
    {
        var serializer = new JsonValueSerializer<IAnimal>();

        Assert.Equal(3, Assert.IsType<Dog>(serializer.Deserialize(serializer.Serialize(new Dog { Age = 3 }))).Age);
    }

    [Fact]
    public void A_member_keeps_its_former_identity_if_a_converter_writes_to_another_buffer()
    {
        var json = new JsonValueSerializer<IAnimal>().Json;
        var former = JsonSerializer.Serialize<IAnimal>(new Dog(), JsonSerializerOptions.Web);

        var member = json.WriteMember(new Dog { Age = 3 }, isStored: true);

        Assert.Equal("""{"kind":"dog","age":3}""", member.Bytes.ToString());
        Assert.Equal(former, ((Bytes)(member.Former ?? [])).ToString());
        Assert.Equal(former, json.WriteMember(new Dog(), isStored: true).Bytes.ToString());
    }

    [Theory]
    [InlineData(true, true, false)]
    [InlineData(true, false, false)]
    [InlineData(false, true, false)]
    [InlineData(true, true, true)]
    [InlineData(true, false, true)]
    [InlineData(false, true, true)]
    public void Fields_in_a_converters_own_buffer_have_its_indentation(
        bool isIndented, bool isBufferIndented, bool hasOwnWriter)
    {
        var options = new JsonSerializerOptions
        {
            WriteIndented = isIndented,
            Converters = { new QuotedConverter(isBufferIndented, hasOwnWriter) },
        };
        var value = (1, (new Quoted(([1], 2)), 3));

        Assert.Equal(
            JsonSerializer.Serialize(value, WithFields()),
            new JsonValueSerializer<(int, (Quoted, int))>(options).Serialize(value).ToString());

        JsonSerializerOptions WithFields() => new(options) { IncludeFields = true };
    }

    [JsonConverter(typeof(AnimalConverter))]
    internal interface IAnimal;

    internal sealed class Dog : IAnimal
    {
        public int Age;

        [IgnoreDataMember]
        [JsonInclude]
        public string Kind { get; } = "dog";
    }

    internal sealed class AnimalConverter : JsonConverter<IAnimal>
    {
        public override IAnimal? Read(ref Utf8JsonReader reader, Type typeToConvert, JsonSerializerOptions options) =>
            JsonElement.ParseValue(ref reader) is var json && json.GetProperty("kind").ValueEquals("dog")
                ? json.Deserialize<Dog>(options)
                : null;

        public override void Write(Utf8JsonWriter writer, IAnimal value, JsonSerializerOptions options) =>
            JsonSerializer.SerializeToElement(value, value.GetType(), options).WriteTo(writer);
    }

    internal sealed record Quoted((int[], int) Content);

    internal sealed class QuotedConverter(bool isIndented, bool hasOwnWriter) : JsonConverter<Quoted>
    {
        public override Quoted Read(ref Utf8JsonReader reader, Type typeToConvert, JsonSerializerOptions options) =>
            new(JsonSerializer.Deserialize<(int[], int)>(reader.GetString() ?? "", options));

        public override void Write(Utf8JsonWriter writer, Quoted value, JsonSerializerOptions options)
        {
            if (!hasOwnWriter)
            {
                writer.WriteStringValue(JsonSerializer.Serialize(value.Content, Own(options)));
                return;
            }

            var buffer = new ArrayBufferWriter<byte>();
            using var own = new Utf8JsonWriter(buffer, new() { Indented = isIndented });
            JsonSerializer.Serialize(own, value.Content, options);
            writer.WriteStringValue(buffer.WrittenSpan);
        }

        private JsonSerializerOptions Own(JsonSerializerOptions options) =>
            options.WriteIndented == isIndented ? options : new(options) { WriteIndented = isIndented };
    }

    internal sealed class Search
    {
        public double Best = double.PositiveInfinity;
        public Type Kind = typeof(int);

        public int Id { get; set; }
    }

    internal sealed class Node
    {
        public List<Node> Children = [];
        public Node? Parent;

        public Node? Owner { get; set; }
    }
}
