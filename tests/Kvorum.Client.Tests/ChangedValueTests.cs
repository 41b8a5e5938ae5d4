using System.Collections.Immutable;
using Google.Protobuf.WellKnownTypes;
using static Kvorum.Client.Tests.ValueEffectTests;

namespace Kvorum.Client.Tests;

/// <summary>A value that release 0.5 accepts is stored, but a member that comes back changed is reported.</summary>
public sealed class ChangedValueTests
{
    [Fact]
    public void A_changed_member_is_logged_once_or_refused()
    {
        IsReported(new Trolley().Add("tea"), "$.lines");
        IsReported(new Wallet().Deposit(5), "$.balance");
        IsReported(new Dictionary<string, Wallet> { ["secret"] = new Wallet().Deposit(5) }, "$.balance");
        IsReported(new Bill { Lines = [new(2)] }.Close(), "$.total");
        IsReported(new ValueTests.Offer(), "$.hasDiscount");
        IsReported(new Receipt().Close(), "$");
        Assert.Contains(Warnings(Value.ForString("card")), line => line.Contains("$.stringValue"));
    }

    [Fact]
    public void Clocks_ignored_members_and_the_order_of_a_hash_table_are_no_change()
    {
        Assert.Empty(Warnings(new Ticking()));
        Assert.Empty(Warnings(new Aging { Hint = "x" }));
        Assert.Empty(Warnings(new Tagged { Hint = "x" }));
        Assert.Empty(Warnings(new ValueTests.Visit([new() { Password = "secret", Hint = "s" }])));
        Assert.Empty(Warnings(new ValueTests.Computed()));
        Assert.Empty(Warnings(new Counting()));
        Assert.Empty(Warnings(new User { Password = "secret" }));
        Assert.Empty(Warnings(new Job { Id = 1, Done = () => { } }));
        Assert.Empty(Warnings(new Box<object[]>([DateTimeOffset.UnixEpoch, new Wallet().Deposit(1), (1, 2)])));
        Assert.Empty(Warnings("a b c d e f g".Split(' ').ToImmutableHashSet(StringComparer.OrdinalIgnoreCase)));
    }

    [Fact]
    public async Task The_clients_option_applies_before_anything_is_sent()
    {
        using var client = new KvorumClient(
            new KvorumClientOptions { Endpoints = [new Uri("http://127.0.0.1:1")], RefusesChangedValues = true });
        var value = new Wallet().Deposit(1);

        await Assert.AllAsync<Func<Task>>(
            [
                () => new DistributedQueue<Wallet>(client, "q").EnqueueAsync(value),
                () => new DistributedList<Wallet>(client, "l").AppendAsync(value),
                () => new DistributedSet<Wallet>(client, "s").AddAsync(value),
            ],
            write => Assert.ThrowsAsync<ArgumentException>(write));
    }

    private static string[] Warnings<T>(T value)
        where T : notnull
    {
        using var log = new RecordedLog();
        var codec = new ValueCodec<T>(new JsonValueSerializer<T>(), new ChangedValuePolicy(log, refuses: false));
        codec.Encode(value);
        codec.EncodeMember(value, isStored: true);
        return [.. log.Lines];
    }

    private static void IsReported<T>(T value, string member)
        where T : notnull
    {
        using var log = new RecordedLog();
        var strict = new ValueCodec<T>(new JsonValueSerializer<T>(), new ChangedValuePolicy(log, refuses: true));
        Assert.Contains($" {member} comes back changed", Assert.Single(Warnings(value)));
        Assert.Contains(member, Assert.Throws<ArgumentException>(() => strict.Encode(value)).Message);
        Assert.Equal(new JsonValueSerializer<T>().Serialize(value), strict.EncodeMember(value, isStored: false).Bytes);
    }

    private sealed record Entry(int Count)
    {
        public int Total => 3 * Count;
    }

    private sealed class Trolley
    {
        private readonly Dictionary<string, Entry> _bySku = [];

        [System.Text.Json.Serialization.JsonIgnore]
        public string? Scratch { get; set; }

        public IEnumerable<Entry> Lines => _bySku.Values;

        public Trolley Add(string sku)
        {
            _bySku[sku] = new(1);
            return this;
        }
    }

    private sealed class Wallet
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

    /// <summary>Its clock ticks only between the value's serialization and its copy's.</summary>
    private sealed class Ticking
    {
        private static int _reads;
        private int _start;

        public int Start { get => _start; set => _start = Math.Abs(value); }

        public int Age => Math.Min(Interlocked.Increment(ref _reads), 2) - _start;
    }
}
