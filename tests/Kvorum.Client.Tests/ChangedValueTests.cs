using System.Collections.Concurrent;
using System.Collections.Immutable;
using System.Text.Json;
using System.Text.Json.Serialization;
using Google.Protobuf.WellKnownTypes;
using Microsoft.Extensions.Logging.Abstractions;
using static Kvorum.Client.Tests.ValueEffectTests;

namespace Kvorum.Client.Tests;

/// <summary>A value with a member that comes back changed is refused, or else logged.</summary>
public sealed class ChangedValueTests
{
    [Fact]
    public void A_changed_member_is_logged_once_or_refused()
    {
        IsReported(new Trolley().Add("tea"), "$.lines");
        IsReported(new Wallet().Deposit(5), "Wallet.Balance at $.balance");
        IsReported(new Dictionary<string, Wallet> { ["secret"] = new Wallet().Deposit(5) }, "$.balance");
        IsReported(new Bill { Lines = [new(2)] }.Close(), "$.total");
        IsReported(new ValueTests.Offer(), "$.hasDiscount");
        IsReported(new Receipt().Close(), "Receipt.Total at $.total");
        IsReported(new Statement(new Purse().Deposit(5)), "Statement.Cents at $.cents");
        IsReported((new Wallet { Owner = "ann" }.Deposit(5), new Ledger()), "$.item1.balance");
        Assert.Contains(Warnings(Value.ForString("card")), line => line.Contains("$.stringValue"));
    }

    [Fact]
    public void A_serializer_that_another_one_calls_has_its_own_way_back()
    {
        var wallet = new Wallet().Deposit(5);
        var lenient = new JsonValueSerializer<Wallet> { RefusesChangedValues = false };

        Assert.Throws<ArgumentException>(() => new JsonValueSerializer<Wallet>().Serialize(wallet));
        Assert.Contains("balance", $"{lenient.Serialize(wallet)}");
    }

    [Fact]
    public void A_change_that_the_elements_of_the_JSON_do_not_show_is_reported()
    {
        var descending = Comparer<int>.Create((one, other) => other.CompareTo(one));

        IsReported(new Box<SortedSet<int>>(new([1, 2], descending)), "Box.Content at $.content");
        IsReported(new SortedDictionary<int, int>(descending) { [1] = 0, [2] = 0 }, "$");
        IsReported(new Box<Page>(new() { Total = 7 }), "$.content");
        IsReported(new Box<Unnamed>(new Unnamed.Derived()), "$.content");
        Assert.Contains("Page.Total is lost", Assert.Single(Warnings(new Page { Total = 7 })));
        Assert.Contains("[JsonDerivedType(typeof(Derived)", Assert.Single(Warnings<Unnamed>(new Unnamed.Derived())));
    }

    [Fact]
    public void Clocks_ignored_members_and_the_order_of_a_hash_table_are_no_change()
    {
        IsAccepted(() => new Aging { Hint = "x" });
        IsAccepted(() => new Tagged { Hint = "x" });
        IsAccepted(() => new ValueTests.Visit([new() { Password = "secret", Hint = "s" }]));
        IsAccepted(() => new Session { Password = "secret", Token = "t" }.Touch());
        IsAccepted(() => new Session { Password = "secret" });
        IsAccepted(() => new Box<Pin[]>([new("1234"), new(null)]));
        IsAccepted(() => new Event(3));
        IsAccepted(() => new ValueTests.Computed());
        IsAccepted(() => new Counting());
        IsAccepted(() => new User { Password = "secret" });
        IsAccepted(() => new Job { Id = 1, Done = () => { } });
        IsAccepted(() => new Box<object[]>([DateTimeOffset.UnixEpoch, new Wallet().Deposit(1), (1, 2), new Page()]));
        IsAccepted(() => "a b c d e f g".Split(' ').ToImmutableHashSet(StringComparer.OrdinalIgnoreCase));
    }

    [Fact]
    public void Ordinary_values_are_accepted()
    {
        IsAccepted(() => new Profile { Name = " Ada " });
        IsAccepted(() => new[] { DateTime.Now, DateTime.UtcNow, new DateTime(2025, 1, 1) });
        IsAccepted(() => new Page { 1, 2 });
        IsAccepted(() => (new SortedSet<string>(["a", "b"], StringComparer.Ordinal), new ValueTests.Computed()));
        IsAccepted(() => new ConcurrentDictionary<string, SortedSet<int>>(
            Enumerable.Range(0, 40).ToDictionary(i => $"k{i}", i => new SortedSet<int> { i, -i }),
            StringComparer.OrdinalIgnoreCase));
        IsAccepted(() => new Dictionary<string, Entry> { ["total"] = new(1), ["count"] = new(2) });
    }

    /// <summary>The worst misfire: a refusal that depends on the moment of the write.</summary>
    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void A_clock_that_ticks_once_during_the_check_refuses_nothing(bool seesPrivateFields)
    {
        for (var tickAt = 1; tickAt < 12; tickAt++)
        {
            Ticking.ReadsUntilTick = tickAt;

            Assert.NotEqual(0, Strict<Ticking>(seesPrivateFields).Encode(new Ticking()).Length);
        }
    }

    [Fact]
    public void Without_metadata_of_private_fields_the_same_values_are_refused()
    {
        Assert.Contains("Wallet.Balance", Refusal(new Wallet().Deposit(5)));
        Assert.Contains("Trolley.Lines", Refusal(new Trolley { Scratch = "x" }.Add("tea")));
        Assert.Contains("Statement.Cents", Refusal(new Statement(new Purse().Deposit(5))));

        static string Refusal<T>(T value)
            where T : notnull =>
            Assert.Throws<ArgumentException>(() => Strict<T>(seesPrivateFields: false).Encode(value)).Message;
    }

    [Fact]
    public void A_member_that_cannot_be_written_is_named()
    {
        Assert.Contains("IPAddress.ScopeId at $.content.scopeId", Refusal(System.Net.IPAddress.Loopback));
        Assert.Contains("Box.Content at $.content", Refusal(default(ImmutableArray<int>)));
        Assert.Contains("Some(null)", Refusal(new FSharpOption<string>(null)));

        static string Refusal<T>(T content) =>
            Assert.Throws<ArgumentException>(() => new JsonValueSerializer<Box<T>>().Serialize(new(content))).Message;
    }

    [Fact]
    public async Task The_default_client_refuses_before_anything_is_sent()
    {
        using var client = new KvorumClient("http://127.0.0.1:1");
        var value = new Wallet().Deposit(1);

        await Assert.AllAsync<Func<Task>>(
            [
                () => new DistributedQueue<Wallet>(client, "q").EnqueueAsync(value),
                () => new DistributedList<Wallet>(client, "l").AppendAsync(value),
                () => new DistributedSet<Wallet>(client, "s").AddAsync(value),
            ],
            write => Assert.ThrowsAsync<ArgumentException>(write));
        Assert.Throws<ArgumentException>(() => new JsonValueSerializer<Wallet>().Serialize(value));
    }

    private static ValueCodec<T> Strict<T>(bool seesPrivateFields = true)
        where T : notnull => new(
        new JsonValueSerializer<T>(),
        new ChangedValuePolicy(NullLogger.Instance, refuses: true) { SeesPrivateFields = seesPrivateFields });

    private static string[] Warnings<T>(T value)
        where T : notnull
    {
        using var log = new RecordedLog();
        var codec = new ValueCodec<T>(new JsonValueSerializer<T>(), new ChangedValuePolicy(log, refuses: false));
        codec.Encode(value);
        codec.EncodeMember(value, isStored: true);
        return [.. log.Lines];
    }

    private static void IsAccepted<T>(Func<T> create)
        where T : notnull
    {
        Assert.Empty(Warnings(create()));
        Strict<T>().Encode(create());
        Strict<T>(seesPrivateFields: false).Encode(create());
    }

    private static void IsReported<T>(T value, string member)
        where T : notnull
    {
        var lenient = new ValueCodec<T>(new JsonValueSerializer<T>(), new(NullLogger.Instance, refuses: false));
        Assert.Contains($" {member} comes back changed", Assert.Single(Warnings(value)));
        Assert.Contains(member, Assert.Throws<ArgumentException>(() => Strict<T>().Encode(value)).Message);

        // A set still finds and removes the member that it stored with the option off.
        Assert.Equal(
            lenient.EncodeMember(value, isStored: true).Bytes, Strict<T>().EncodeMember(value, isStored: false).Bytes);
    }

    private sealed record Entry(int Count)
    {
        public int Total => 3 * Count;
    }

    private sealed class Trolley
    {
        private readonly Dictionary<string, Entry> _bySku = [];

        [JsonIgnore]
        public string? Scratch { get; set; }

        public IEnumerable<Entry> Lines => _bySku.Values;

        public Trolley Add(string sku)
        {
            _bySku[sku] = new(1);
            return this;
        }
    }

    internal sealed class Wallet
    {
        private long _cents;

        public string? Owner { get; set; }

        public decimal Balance => _cents / 100m;

        public Wallet Deposit(long cents)
        {
            _cents += cents;
            return this;
        }
    }

    private sealed class Bill
    {
        private int _total;

        public int Total => _total + Lines.Length;

        public Entry[] Lines { get; set; } = [];

        public Bill Close()
        {
            _total++;
            return this;
        }
    }

    private sealed class Receipt
    {
        private decimal? _total;

        public int Id { get; set; }

        public decimal Total => _total ?? throw new InvalidOperationException("The receipt is still open.");

        public Receipt Close()
        {
            _total = 5;
            return this;
        }
    }

    private sealed class Purse
    {
        private long _cents;

        public string? Owner { get; set; }

        public long Count() => _cents;

        public Purse Deposit(long cents)
        {
            _cents += cents;
            return this;
        }
    }

    private sealed record Statement(Purse Purse)
    {
        public long Cents => Purse.Count();
    }

    /// <summary>Its field is left out, and has the JSON name of a property of the wallet.</summary>
    private sealed class Ledger
    {
        public Action Balance = () => { };
    }

    private sealed class Page : List<int>
    {
        public int Total { get; set; }
    }

    [JsonDerivedType(typeof(Derived))]
    private class Unnamed
    {
        internal sealed class Derived : Unnamed;
    }

    /// <summary>Its private state differs in a copy, but its getters depend only on ignored members.</summary>
    private sealed class Session
    {
        private int _uses;
        private string? _secret;

        [JsonIgnore]
        public string? Password { get; set; }

        [JsonIgnore]
        public string? Token { get => _secret; set => _secret = value?.Trim(); }

        public int[] Offsets { get; set; } = [1];

        public bool HasToken => _secret is not null;

        public IEnumerable<int> Ends => Offsets.Select(offset => offset + Password!.Length); // It throws for a copy.

        public Session Touch()
        {
            _uses += Offsets.Length;
            return this;
        }
    }

    private sealed class Profile
    {
        private string? _initial;

        public string Name { get; set => field = value.Trim(); } = "";

        public string Shortened => _initial ??= Name[..1];
    }

    /// <summary>It has the shape of F#'s option, which is recognized by its name.</summary>
    [JsonConverter(typeof(OptionConverter))]
    private sealed record FSharpOption<T>(T? Value);

    private sealed class OptionConverter : JsonConverter<FSharpOption<string>>
    {
        public override FSharpOption<string> Read(
            ref Utf8JsonReader reader, System.Type typeToConvert, JsonSerializerOptions options) =>
            new(reader.GetString());

        public override void Write(Utf8JsonWriter writer, FSharpOption<string> value, JsonSerializerOptions options) =>
            writer.WriteStringValue(value.Value);
    }

    private readonly record struct Pin([property: JsonIgnore] string? Digits)
    {
        public bool IsSet => Digits is not null;
    }

    private sealed record Event(object Data)
    {
        public string Kind => Data.GetType().Name;
    }

    /// <summary>Its private state differs in a copy, and its getters read a clock that ticks once.</summary>
    private sealed class Ticking
    {
        private readonly Guid _trace = Guid.NewGuid();

        public static int ReadsUntilTick { get; set; }

        public int Start { get; set; }

        public int Age => (--ReadsUntilTick < 0 ? 1 : 0) - Start;

        public Box<int> Left => new(10 - Age);

        public override string ToString() => $"{_trace}";
    }
}
