using System.Runtime.Serialization;
using System.Text.Encodings.Web;
using System.Text.Json;
using System.Text.Json.Nodes;
using System.Text.Json.Serialization;

namespace Kvorum.Client.Tests;

/// <summary>The check of a value changes neither the value nor what is stored, and refuses nothing correct.</summary>
public sealed partial class ValueEffectTests
{
    private const string Names = """["ann","bob"]""";

    [Fact]
    public void A_sequence_is_enumerated_once_wherever_it_is()
    {
        Assert.Equal(Names, Json(Once()));
        Assert.Equal($$"""{"content":{{Names}}}""", Json(new Box<IEnumerable<string>>(Once())));
        Assert.Equal($$"""{"content":[{{Names}}]}""", Json(new Box<object[]>([Once()])));
        Assert.Equal($$"""{"item1":1,"item2":{{Names}}}""", Json((1, Once())));
        Assert.Equal("""[{"item1":"ann"},{"item1":"bob"}]""", Json(Once().Select(name => ValueTuple.Create(name))));
        Assert.Equal($$"""{"to":{{Names}}}""", Json(new Mail { To = Once() }));
        Assert.Equal($$"""{"to":{{Names}},"count":2}""", Json(new Mail { To = Once(), Count = 2 }));
        Assert.Equal(
            $$"""{"To":{{Names}},"Count":2}""",
            new JsonValueSerializer<Mail>(Effects.Default.Mail).Serialize(new() { To = Once(), Count = 2 })
                .ToString());

        var member = Member(new Mail { To = Once(), Count = 2 });
        Assert.Equal($$"""{"to":{{Names}},"count":2}""", member.Bytes.ToString());
        Assert.Equal($$"""{"to":{{Names}}}""", ((Bytes)(member.Former ?? [])).ToString());
        Assert.Equal(["ann", "bob"], Copy(new Exposed { Names = Once() }).Names);
    }

    [Fact]
    public void A_member_of_a_set_is_serialized_once_and_has_the_exact_former_identity()
    {
        var value = new Counting { Field = 5 };
        Assert.Equal("""{"reads":1,"version":1,"extra":{}}""", ((Bytes)(Member(value).Former ?? [])).ToString());
        Assert.Equal((2, 1), (value.Reads, value.Version));

        var nested = new Box<object[]>([DateTimeOffset.UnixEpoch, (1, 2), new Mail { Count = 1 }, new Ordered()]);
        foreach (var options in new[] { JsonSerializerOptions.Web, new() { WriteIndented = true, IndentSize = 3 } })
        {
            Assert.Equal(
                JsonSerializer.SerializeToUtf8Bytes(nested, options),
                new JsonValueSerializer<Box<object[]>>(options).Json.WriteMember(nested, isStored: true).Former);
        }
    }

    [Fact]
    public void An_asynchronous_sequence_is_refused()
    {
        Assert.Throws<ArgumentException>(() => Json(new Box<IAsyncEnumerable<string>>(Once().ToAsyncEnumerable())));
        Assert.Throws<ArgumentException>(() => Json((1, Once().ToAsyncEnumerable())));
    }

    [Theory]
    [InlineData(0)]
    [InlineData(5)]
    public void Getters_and_callbacks_run_once(int field)
    {
        var value = new Counting { Field = field };

        var first = JsonNode.Parse(Json(value));
        var second = JsonNode.Parse(Json(value));

        Assert.Equal((1, 1), ((int?)first?["reads"], (int?)first?["version"]));
        Assert.Equal((2, 2), ((int?)second?["reads"], (int?)second?["version"]));
        Assert.Equal((3, 2), (value.Reads, value.Version));
    }

    [Fact]
    public void Escapes_inside_untyped_members_are_no_change()
    {
        var at = DateTimeOffset.UnixEpoch;
        JsonSerializerOptions[] all =
            [JsonSerializerOptions.Web, new() { Encoder = JavaScriptEncoder.UnsafeRelaxedJsonEscaping }];
        object[] values = [at, new Box<DateTimeOffset>(at), new byte[] { 251, 0, 0 }, new JsonObject { ["é+"] = at }];
        foreach (var (options, value) in all.SelectMany(options => values.Select(value => (options, value))))
        {
            var map = new Dictionary<string, object> { ["at"] = value };
            Assert.Equal(JsonSerializer.Serialize(map, options), Json(map, options));
            Assert.Contains(JsonSerializer.Serialize(value, options), Json((1, value), options));
        }
    }

    [Fact]
    public void A_field_with_the_name_of_a_property_does_not_fail_an_untyped_member() => Assert.Equal(
        """{"content":[{"count":3},{"item1":1}]}""",
        Json(new Box<object[]>([new ValueTests.Wrapped { Count = 3 }, ValueTuple.Create(1)])));

    [Fact]
    public void A_get_only_collection_is_compared_but_a_computed_property_is_not()
    {
        Assert.Equal("""{"tags":[],"hasHint":true}""", Json(new Tagged { Hint = "x" }));
        Assert.Contains("$.tags", Refusal(new Tagged().Add("a")));
        Assert.Contains("Mascot", Json<object>(new ValueTests.Cached(), JsonSerializerOptions.Default));
    }

    [Fact]
    public void A_marked_field_is_not_stored()
    {
        var login = new User { Name = "ada", Password = "secret", Pin = 1234 };

        Assert.Equal("""{"name":"ada"}""", Json(login));
        Assert.Equal(
            """{"Name":"ada"}""", new JsonValueSerializer<User>(Effects.Default.User).Serialize(login).ToString());
        Assert.Equal("""{"name":"ada","password":null,"pin":0}""", Member(login).Bytes.ToString());
        Assert.Equal("unset", new JsonValueSerializer<User>().Deserialize(Member(login).Bytes).Password);
    }

    [Fact]
    public void A_marked_field_is_found_under_any_name()
    {
        var options = new JsonSerializerOptions { PropertyNamingPolicy = JsonNamingPolicy.SnakeCaseLower };

        Assert.Equal("""{"user_name":"a"}""", Json(new Keys { UserName = "a", ApiKey = "b", Token = "c" }, options));
    }

    [Fact]
    public void Initial_fields_are_left_out_beside_a_property_that_changes()
    {
        Assert.True(Copy(new Aging()).Counts.Comparer.Equals("a", "A"));
        Assert.IsType<ValueTests.Dog>(Copy(new Aging()).Pet);
        Assert.Contains("\"hasHint\":true", Json(new Aging { Hint = "x" }));
        Assert.Equal([2, 1], Copy(new Aging { Order = [2, 1], Pet = new("Tom") }).Order);
        Assert.Equal(1, Copy(new Counting { Extra = { ["field"] = 1 } }).Extra["field"]);
    }

    [Fact]
    public void An_initialized_field_that_JSON_cannot_restore_is_refused_once_it_changes()
    {
        Assert.Equal("{}", Json(new Drawing()));
        Assert.Contains("'shape'", Refusal(new Drawing { Shape = new Growing() }));
        Assert.Contains("'shape'", Refusal(new Drawing { Shape = new Disc(2) }));

        Assert.Equal(1, Copy(new Album()).Shapes[0].Size);
        Assert.Contains("$.shapes", Refusal(new Album { Shapes = [new Disc(2)] }));

        Assert.Equal("{}", Json(new Survey()));
        Assert.Contains("'range'", Refusal(new Survey { Range = { Samples = [1] } }));
    }

    [Fact]
    public void A_private_setter_whose_type_cannot_be_read_is_refused_once_it_changes()
    {
        Assert.Equal(1, Copy(new Sketch()).Shapes[0].Size);
        Assert.Contains("$.shapes", Refusal(new Sketch { Shapes = { [0] = new Disc(2) } }));
    }

    [Fact]
    public void A_field_that_contains_a_cycle_is_refused()
    {
        var (order, invoice) = (new Order(), new Invoice());
        order.Lines.Add(new() { Owner = order });
        Assert.Contains("cycle", Assert.Throws<ArgumentException>(() => Json(("key", order))).Message);
        Assert.Throws<ArgumentException>(() => Json(("key", order.Lines[0])));

        invoice.Lines.Add(new() { Owner = invoice });
        Assert.Contains("'lines'", Assert.Throws<ArgumentException>(() => Json(invoice)).Message);
        (invoice.First, invoice.Lines) = (invoice.Lines[0], []);
        Assert.Contains("'first'", Assert.Throws<ArgumentException>(() => Json(invoice)).Message);
    }

    [Fact]
    public void Fields_that_hold_no_data_are_left_out()
    {
        using var source = new CancellationTokenSource();
        var job = new Job { Id = 1, Cancel = source.Token, Done = () => { }, Work = new TaskCompletionSource().Task };
        job.Handlers.Add(job.Done);

        Assert.Equal("""{"id":1}""", Json(job));
    }

    [Fact]
    public void A_field_that_leads_back_is_left_out()
    {
        var root = new Tree { Name = "root" };
        root.Children.AddRange([new() { Name = "a", Parent = root }, new() { Name = "b", Parent = root }]);

        Assert.Equal(["a", "b"], Copy(root).Children.Select(child => child.Name));
        Assert.Equal("b", Copy(root.Children[1]).Name);

        root.Wards.Add(new() { Name = "c", Parent = root });
        Assert.Equal("c", Copy(root).Wards[0].Name);
        Assert.Equal("c", Copy(root.Wards[0]).Name);
    }

    [Fact]
    public void A_densely_linked_graph_is_refused_without_following_every_path()
    {
        Peer[] peers = [.. Enumerable.Range(0, 12).Select(_ => new Peer())];
        var random = new Random(1);
        foreach (var peer in peers)
        {
            peer.Links = (Any(), Any(), Any(), Any(), Any(), Any(), Any());
        }

        Assert.Contains("lead back", Assert.Throws<ArgumentException>(() => Json(peers)).Message);

        Peer Any() => peers[random.Next(peers.Length)];
    }

    [Fact]
    public void A_field_with_data_that_cannot_be_stored_is_refused()
    {
        Assert.Contains("'item2'", Assert.Throws<ArgumentException>(() => Json((1, (IComparable)2))).Message);
        Assert.Throws<ArgumentException>(() => Json((1, double.NaN)));
        Assert.Throws<ArgumentException>(() => Json((1, new ValueTests.Wrapped())));
        Assert.Throws<ArgumentException>(() => Json(Tuple.Create(new ValueTests.Basket { Items = { 1 } })));
        Assert.Throws<ArgumentException>(() => Json(new Job { Best = double.NaN }));
        Assert.Throws<ArgumentException>(() => Json(Enumerable.Range(0, 100)
            .Aggregate(new Tree(), (parent, _) => new Tree { Parent = parent })));
    }

    [Fact]
    public void A_private_setter_runs_only_if_the_type_does_not_restore_its_value()
    {
        Assert.Equal(3, new JsonValueSerializer<Cart>().Deserialize("""{"total":3,"prices":[1,2]}""").Total);
        Assert.Equal(3, Copy(new Cart { Prices = [1, 2] }).Total);
        Assert.Equal(3, new JsonValueSerializer<NamedCart>()
            .Deserialize($$"""{"id":"{{Guid.Empty}}","total":3,"prices":[1,2]}""").Total);
        var cart = new NamedCart { Prices = [1, 2] }.Charge(7);
        var copy = Copy(cart);
        Assert.Equal((cart.Id, 3, 7), (copy.Id, copy.Total, copy.Account.Balance));
        Assert.Equal(7, Copy(ValueTests.Account.With(7)).Balance);
    }

    [Fact]
    public void Fields_follow_the_callers_options()
    {
        JsonSerializerOptions[] all =
        [
            new() { WriteIndented = true },
            new() { ReferenceHandler = ReferenceHandler.Preserve },
            new() { DefaultIgnoreCondition = JsonIgnoreCondition.WhenWritingNull },
            new() { NumberHandling = JsonNumberHandling.WriteAsString | JsonNumberHandling.AllowReadingFromString },
            new() { Converters = { new JsonStringEnumConverter() } },
        ];
        var value = (new List<int> { 1 }, DayOfWeek.Friday, (string?)null, new Box<int>(2), (int?)3);

        Assert.All(all, options => Assert.Equal(
            JsonSerializer.Serialize(value, WithFields(options)), Json(value, options)));

        static JsonSerializerOptions WithFields(JsonSerializerOptions options) => new(options) { IncludeFields = true };
    }

    internal static IEnumerable<string> Once() => "ann bob ann".Split(' ').Where(new HashSet<string>().Add);

    private static string Json<T>(T value, JsonSerializerOptions? options = null)
        where T : notnull => new JsonValueSerializer<T>(options).Serialize(value).ToString();

    private static string Refusal<T>(T value)
        where T : notnull => Assert.Throws<ArgumentException>(() => Json(value)).Message;

    private static T Copy<T>(T value)
        where T : notnull => new JsonValueSerializer<T>().Deserialize(Json(value));

    private static MemberBytes Member<T>(T value)
        where T : notnull => new JsonValueSerializer<T>().Json.WriteMember(value, isStored: true);

    internal sealed record Box<T>(T Content);

    internal sealed class Mail
    {
        public int Count;

        public IEnumerable<string> To { get; set; } = [];
    }

    internal sealed class Exposed
    {
        public IEnumerable<string> Source = [];

        public IEnumerable<string> Names { get => Source; set => Source = value; }
    }

    internal sealed class Ordered
    {
        [JsonPropertyOrder(-1)]
        public int First = 1;

        public int Second { get; set; }
    }

    internal sealed class Counting : IJsonOnSerializing
    {
        public int Field;
        private int _reads;

        public int Reads => ++_reads;

        public int Version { get; set; }

        public Dictionary<string, int> Extra { get; set; } = [];

        public void OnSerializing() => Version++;
    }

    internal sealed class Tagged
    {
        private readonly List<string> _labels = [];

        [JsonIgnore]
        public string? Hint { get; set; }

        public IReadOnlyList<string> Tags => _labels;

        public bool HasHint => Hint is not null;

        public Tagged Add(string tag)
        {
            _labels.Add(tag);
            return this;
        }
    }

    internal sealed class User
    {
        public string? Name;

        [NonSerialized]
        public string? Password = "unset";

        [IgnoreDataMember]
        public int Pin;
    }

    internal sealed class Job
    {
        public readonly List<Action> Handlers = [];
        public int Id;
        public CancellationToken Cancel;
        public Action? Done;
        public Task? Work;
        public System.Diagnostics.Stopwatch Timer = System.Diagnostics.Stopwatch.StartNew();
        public double Best = double.PositiveInfinity;
        public IComparer<string> Comparer = StringComparer.Ordinal;
        public System.Text.Encoding Encoding = System.Text.Encoding.UTF8;
    }

    internal sealed class Tree
    {
        public Tree? Parent;
        public List<Tree> Wards = [];

        public string Name { get; set; } = "";

        public List<Tree> Children { get; set; } = [];
    }

    internal sealed class Peer
    {
        public (Peer, Peer, Peer, Peer, Peer, Peer, Peer) Links;
    }

    internal sealed class Keys
    {
        public string? UserName;

        [NonSerialized]
        public string? ApiKey;

        [NonSerialized]
        [JsonPropertyName("t")]
        public string? Token;
    }

    internal sealed class Aging
    {
        public Dictionary<string, int> Counts = new(StringComparer.OrdinalIgnoreCase);
        public ValueTests.Animal Pet = new ValueTests.Dog("Rex", "pug");
        public int[] Order = [1, 2];

        public DateTime Created { get; set; } = DateTime.UtcNow;

        public TimeSpan Age => DateTime.UtcNow - Created;

        [JsonIgnore]
        public string? Hint { get; set; }

        public bool HasHint => Hint is not null;
    }

    internal interface IShape
    {
        int Size { get; }
    }

    internal sealed record Disc(int Size) : IShape;

    internal sealed class Growing : IShape
    {
        private static int _size;

        public int Size => Interlocked.Increment(ref _size);
    }

    internal sealed class Drawing
    {
        public IShape Shape = new Disc(1);
        public IShape Clock = new Growing();
    }

    internal sealed class Album
    {
        public List<IShape> Shapes = [new Disc(1)];
    }

    internal sealed class Journal
    {
        [JsonInclude]
        private List<object> _entries = [];

        public IReadOnlyList<object> Entries => _entries;

        public Journal With(object entry)
        {
            _entries = [entry];
            return this;
        }
    }

    internal sealed class Sketch
    {
        public List<IShape> Shapes { get; private set; } = [new Disc(1)];
    }

    internal sealed class Survey
    {
        public Extremes Range = new();
    }

    internal sealed class Extremes
    {
        public double Min { get; set; } = double.PositiveInfinity;

        public int[] Samples { get; set; } = [];
    }

    internal sealed class Line<T>
    {
        public T? Owner { get; set; }
    }

    internal sealed class Order
    {
        public List<Line<Order>> Lines { get; set; } = [];
    }

    internal sealed class Invoice
    {
        public List<Line<Invoice>> Lines = [];
        public Line<Invoice>? First;
    }

    internal sealed class NamedCart : Cart
    {
        public Guid Id { get; private set; } = Guid.NewGuid();

        public ValueTests.Account Account { get; private set; } = new();

        public NamedCart Charge(int amount)
        {
            Account = ValueTests.Account.With(amount);
            return this;
        }
    }

    internal class Cart
    {
        public int Total { get; private set; }

        public int[] Prices
        {
            get;
            set
            {
                field = value;
                Total += value.Sum();
            }
        } = [];
    }

    [JsonSerializable(typeof(Mail))]
    [JsonSerializable(typeof(User))]
    internal sealed partial class Effects : JsonSerializerContext;
}
