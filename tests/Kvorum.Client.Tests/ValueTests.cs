using System.Collections.Concurrent;
using System.Collections.Immutable;
using System.Numerics;
using System.Text.Json;
using System.Text.Json.Serialization;
using System.Text.Json.Serialization.Metadata;

namespace Kvorum.Client.Tests;

/// <summary>A value comes back equal or is refused, by reflection and with source-generated metadata.</summary>
public sealed partial class ValueTests
{
    [Fact]
    public void Tuples_and_fields_come_back_wherever_they_are()
    {
        ComesBackNested(("tea", 3));
        ComesBackNested((0, '\0'));
        ComesBackNested((1, 2, 3, 4, 5, 6, 7, 8, "nine"));
        ComesBackNested(new Vector3(1, 2, 3));
        ComesBackNested(new Line { Id = 1, Note = "x" });
        ComesBackNested(new Needed { Count = 2 });
        ComesBack<Box<(int, int)?>>(new((1, 2)));
    }

    [Fact]
    public void Records_private_setters_and_declared_derived_types_come_back()
    {
        ComesBackNested(new Seat("A", 3));
        ComesBackNested(Account.With(7));
        ComesBackNested(Level.At(7));
        ComesBackNested(KeyValuePair.Create("a", 1.5m));
        ComesBackNested<Shape>(new Circle(2));
        ComesBackNested("tea \U0001F375");
        ComesBackNested(DateTimeOffset.UnixEpoch);
    }

    [Fact]
    public void Source_generated_metadata_restores_the_same_values()
    {
        ComesBack(("tea", 3), Generated.Default.Pair);
        ComesBack(new Line { Id = 1, Note = "x" }, Generated.Default.Line);
        ComesBack(Account.With(7), Generated.Default.Account);
        ComesBack(new Circle(2), Generated.Default.Shape);
        IsRefused(new Dog("Rex", "pug"), "Dog comes back as Animal", Generated.Default.Animal);
        IsRefused(new Basket { Items = { 1 } }, "$.Items", Generated.Default.Basket);
    }

    [Fact]
    public void What_would_change_is_refused_with_the_reason()
    {
        IsRefused<Animal>(new Dog("Rex", "pug"), "JsonDerivedType(typeof(Dog)");
        IsRefused<Box<Animal[]>>(new([new Animal("Tom"), new Dog("Rex", "pug")]), "Dog");
        IsRefused(new Basket { Items = { 1 } }, "$.items");
        IsRefused(new List<Basket> { new(), new() { Items = { 1 } } }, "$[*].items");
        IsRefused(new Stack<int>([1, 2]), "$[0]");
        IsRefused(new Box<Stack<Seat>[]>([new([new("A", 1), new("B", 1)])]), "$.content[0][0]");
        IsRefused(Range.All, "$.end");
        IsRefused(Enumerable.Range(0, 2).Select(Animal (_) => new Dog("Rex", "pug")), "Dog");
        IsRefused(Enumerable.Range(0, 2).Select(i => new Basket { Items = { i } }), "$[*].items");
        IsRefused(new Shelf { Top = { Lines = [new() { Id = 2 }] } }, "$.top.lines");
        IsRefused(new Shelf { Slots = { [1] = 3 } }, "$.slots");
        IsRefused(new Shelf { IsOpen = false }, "$.isOpen");
        IsRefused(new BigInteger(12), "comes back changed");
        IsRefused(new Secret(3), "only non-public members");
        IsRefused<IComparable>(3, "interface");
        IsRefused(new Box<string>("tea \uD83C"), "$.content has half a surrogate");
        IsRefused("\uD83C", "surrogate");
    }

    [Fact]
    public void What_lost_nothing_keeps_its_bytes()
    {
        KeepsBytes(new Seat("A", 3));
        KeepsBytes(new Line { Id = 1 });
        KeepsBytes(Account.With(7));
        KeepsBytes(new Basket());
        KeepsBytes(new Shelf());
        KeepsBytes(new Offer { Discount = 2 });
        KeepsBytes(new Box<object>(new Basket { Items = { 1 } }));
        KeepsBytes(new Wrapped { Count = 3 });
        KeepsBytes(new Cached { Id = 1, Scratch = "x" });
        KeepsBytes(new { Name = "tea", Tags = new List<string> { "green" } });
        KeepsBytes(new Dictionary<string, object> { ["a"] = 1.50m, ["b"] = new Seat("é", 1), ["c"] = "<é>" });
        KeepsBytes(new ConcurrentDictionary<string, int>(Enumerable.Range(0, 50).ToDictionary(i => $"{i}")));
        KeepsBytes(Enumerable.Range(0, 50).Select(i => $"a{i}").ToImmutableHashSet(StringComparer.OrdinalIgnoreCase));
        Assert.NotEqual(0, new JsonValueSerializer<Computed[]>().Serialize([new Computed()]).Length);
    }

    [Fact]
    public void A_property_that_is_computed_from_an_ignored_one_is_stored_unless_the_type_hides_state()
    {
        var login = new Login { Name = "ada", Password = "secret", Hint = "s" };

        KeepsBytes(login);
        KeepsBytes(new Visit([login]));
        Assert.Contains("\"Length\":6", For(Generated.Default.Login).Serialize(login).ToString());
        IsRefused(new Login { Password = "", Roles = { "admin" } }, "$.roles");
        IsRefused(new Tally().Add(), "$.total");
    }

    [Fact]
    public void Values_stored_without_their_fields_are_still_read()
    {
        Assert.Equal(new Line { Id = 1 }, new JsonValueSerializer<Line>().Deserialize("""{"id":1}"""));
        Assert.Equal(0, new JsonValueSerializer<Needed>().Deserialize("{}").Count);
    }

    [Fact]
    public void The_callers_own_options_apply()
    {
        var options = new JsonSerializerOptions { DefaultIgnoreCondition = JsonIgnoreCondition.WhenWritingDefault };

        Assert.Equal("""{"Item1":1}""", new JsonValueSerializer<(int, int)>(options).Serialize((1, 0)).ToString());
        Assert.Throws<ArgumentException>(() => new JsonValueSerializer<Cached>(options).Serialize(new() { Id = 0 }));
    }

    private static JsonValueSerializer<T> For<T>(JsonTypeInfo<T>? type)
        where T : notnull => type is null ? new JsonValueSerializer<T>() : new JsonValueSerializer<T>(type);

    private static void ComesBack<T>(T value, JsonTypeInfo<T>? type = null)
        where T : notnull => Assert.Equal(value, For(type).Deserialize(For(type).Serialize(value)));

    private static void ComesBackNested<T>(T value)
        where T : notnull
    {
        ComesBack(value);
        ComesBack(new Box<T>(value));
        ComesBack((value, 1));
        ComesBack<T[]>([value, value]);
        ComesBack(new Dictionary<string, T> { ["a"] = value });
    }

    private static void IsRefused<T>(T value, string reason, JsonTypeInfo<T>? type = null)
        where T : notnull => Assert.Contains(
            reason, Assert.Throws<ArgumentException>(() => For(type).Serialize(value)).Message,
            StringComparison.Ordinal);

    private static void KeepsBytes<T>(T value)
        where T : notnull => Assert.Equal(
            JsonSerializer.Serialize(value, JsonSerializerOptions.Web), For<T>(null).Serialize(value).ToString());

    internal sealed record Box<T>(T Content);

    internal sealed record Line
    {
        public string? Note;

        public int Id { get; set; }
    }

    internal sealed record Needed
    {
        public required int Count;
    }

    internal sealed record Account
    {
        public int Balance { get; private set; }

        public static Account With(int balance) => new() { Balance = balance };
    }

    internal record struct Level
    {
        public int Height { get; private set; }

        public static Level At(int height) => new() { Height = height };
    }

    [System.Text.Json.Serialization.JsonDerivedType(typeof(Circle), "circle")]
    internal abstract record Shape;

    internal sealed record Circle(int Radius) : Shape;

    internal record Animal(string Name);

    internal sealed record Dog(string Name, string Breed) : Animal(Name);

    internal sealed class Basket
    {
        public List<int> Items { get; } = [];
    }

    internal sealed class Secret(int number)
    {
        public Secret()
            : this(0)
        {
        }

        public int Reveal() => number;
    }

    /// <summary>In camelCase, the field and the property have one name.</summary>
    internal sealed class Wrapped
    {
        public int COUNT;

        public int Count { get => COUNT; set => COUNT = value; }
    }

    internal sealed class Cached
    {
        public int Id { get; set; } = 5;

        [JsonIgnore]
        public string? Scratch { get; set; }

        public Animal Mascot => new Dog($"{Id}", "pug");
    }

    internal sealed class Login
    {
        private string? _hint;

        public string Name { get; set; } = "";

        [JsonIgnore]
        public string? Password { get; set; }

        [JsonIgnore]
        public string? Hint { get => _hint; set => _hint = value?.Trim(); }

        public List<string> Roles { get; } = [];

        public int Length => Password!.Length; // It throws for a copy.

        public bool HasHint => _hint is not null;
    }

    internal sealed record Visit(Login[] Logins)
    {
        public bool IsSecure => Logins.All(login => login.Password is not null);
    }

    internal sealed class Shelf
    {
        public Rack Top { get; } = new();

        public int[] Slots { get; } = [1, 2];

        [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingDefault)]
        public bool IsOpen { get; set; } = true;
    }

    internal sealed class Rack
    {
        public Line[] Lines { get; set; } = [new() { Id = 1 }];
    }

    internal sealed class Tally
    {
        private int _sum;

        [JsonIgnore]
        public string? Scratch { get; set; }

        public int Total => _sum;

        public Tally Add()
        {
            _sum++;
            return this;
        }
    }

    internal sealed class Offer
    {
        private decimal? _discount;

        public decimal Discount { get => _discount ?? 0; set => _discount = value; }

        public bool HasDiscount => _discount.HasValue;
    }

    internal sealed class Computed
    {
        public int Id { get; set; }

        public string Nonce => $"{Id}{Guid.NewGuid()}";
    }

    [Fact]
    public void Contexts_that_only_write_or_hold_objects_still_write()
    {
        var writer = new JsonValueSerializer<Order>(WriteOnly.Default.Order);
        var objects = new JsonValueSerializer<Dictionary<string, object>>(Objects.Default.DictionaryStringObject);

        Assert.Equal("""{"Id":7}""", writer.Serialize(new Order(7)).ToString());
        Assert.Equal("""{"a":1,"b":"c"}""", objects.Serialize(new() { ["a"] = 1, ["b"] = "c" }).ToString());
    }

    internal sealed record Order(int Id);

    [JsonSourceGenerationOptions(GenerationMode = JsonSourceGenerationMode.Serialization)]
    [JsonSerializable(typeof(Order))]
    internal sealed partial class WriteOnly : JsonSerializerContext;

    [JsonSerializable(typeof(Dictionary<string, object>))]
    [JsonSerializable(typeof(int))]
    internal sealed partial class Objects : JsonSerializerContext;

    [JsonSerializable(typeof((string, int)), TypeInfoPropertyName = "Pair")]
    [JsonSerializable(typeof(Line))]
    [JsonSerializable(typeof(Account))]
    [JsonSerializable(typeof(Shape))]
    [JsonSerializable(typeof(Animal))]
    [JsonSerializable(typeof(Basket))]
    [JsonSerializable(typeof(Login))]
    internal sealed partial class Generated : JsonSerializerContext;
}
