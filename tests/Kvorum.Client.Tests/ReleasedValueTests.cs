using System.Collections.Immutable;
using System.Globalization;
using System.Reflection;
using System.Runtime.Loader;
using System.Text.Json;
using System.Text.Json.Nodes;
using System.Text.Json.Serialization;
using Microsoft.Extensions.Logging.Abstractions;
using static Kvorum.Client.Tests.ValueEffectTests;

namespace Kvorum.Client.Tests;

/// <summary>Whatever a released client stores and reads back correctly, today's does too.</summary>
/// <remarks>
/// It runs alone, because the time zone belongs to the process. <see cref="ReleasedValues"/> knows samples, zones,
/// options and wrappers by their positions, so add new ones last.
/// </remarks>
[Collection(nameof(ReleasedValueTests))]
[Trait("Campaign", "sample")]
public sealed class ReleasedValueTests
{
    private const int WrapperCount = 9;

    private static readonly string[] Zones = ["UTC", "America/St_Johns", "Asia/Kathmandu", "Europe/Berlin"];
    private static readonly DateTime Summer = new(2025, 7, 1, 2, 30, 0, DateTimeKind.Utc);

    private static readonly JsonSerializerOptions[] Options =
    [
        new(JsonSerializerOptions.Web) { WriteIndented = true, IgnoreReadOnlyProperties = true },
        new(JsonSerializerOptions.Web) { DefaultIgnoreCondition = JsonIgnoreCondition.WhenWritingNull },
        new(JsonSerializerOptions.Web) { WriteIndented = true, NewLine = "\r\n", IndentCharacter = '\t' },
    ];

    [Fact]
    public void The_bytes_of_every_release_are_read_and_found_as_members()
    {
        var recorded = ReleasedValues.Read();
        Assert.Equal(ReleasedBuild.All[2..], recorded.Select(row => row.Release).Distinct()); // JSON came with 0.3.
        var byCase = recorded.ToLookup(row => row.Case);
        InEachSetting((setting, options) =>
        {
            var cases = Cases(setting, options, wrapper => Campaign.IsLong || wrapper == Campaign.Seed % WrapperCount);
            Assert.InRange(cases.Count(one => byCase.Contains(one.Name)), cases.Length / 3, cases.Length);
            Assert.All(cases, one => Assert.All(
                byCase[one.Name].DistinctBy(row => (row.Value, row.Member)), row => one.Sample.Read(row, options)));
        });
    }

    /// <summary>KVORUM_REWRITE=1 records them.</summary>
    [Fact]
    public async Task The_last_release_has_its_recorded_bytes()
    {
        if (Repository.IsRewriting)
        {
            var library = await LoadReleaseAsync();
            var rows = ReleasedValues.Read().FindAll(row => row.Release != ReleasedBuild.Last);
            InEachSetting((setting, options) => rows.AddRange(Cases(setting, options, _ => true)
                .Select(one => one.Sample.Store(library, one.Name, options)).OfType<ReleasedValue>()));
            ReleasedValues.Write(rows);
        }

        Assert.Contains(ReleasedValues.Read(), row => row.Release == ReleasedBuild.Last);
    }

    [Fact]
    public async Task The_last_release_and_this_client_read_each_others_generated_values()
    {
        var library = await LoadReleaseAsync();
        var random = new Random(Campaign.Seed);
        Sample[] wrapped =
        [
            .. from leaf in Leaves()
               from round in Enumerable.Range(0, Campaign.Size(sample: 1, full: WrapperCount))
               select leaf.Wrap(Campaign.IsLong ? round : random.Next(WrapperCount)).Wrap(random.Next(WrapperCount)),
        ];
        InEachSetting((setting, options) =>
        {
            Sample[] all =
            [
                .. Cases(setting, options, _ => false).Select(one => one.Sample),
                .. wrapped.Where(sample => options is null || (Campaign.IsLong && !sample.IsOmittedBy(options))),
            ];
            var correct = 0;
            Assert.All(all, sample => correct += sample.Compare(library, options) ? 1 : 0);
            Assert.InRange(correct, all.Length / 3, all.Length);
        });
    }

    private static async Task<Assembly> LoadReleaseAsync()
    {
        var folder = Path.GetDirectoryName(await ReleasedBuild.ProgramAsync());
        var library = new AssemblyLoadContext(ReleasedBuild.Last).LoadFromAssemblyPath($"{folder}/Kvorum.Client.dll");
        Assert.Equal(ReleasedBuild.VersionOf(ReleasedBuild.Last), library.GetName().Version?.ToString(3));
        return library;
    }

    /// <summary>Runs with the default options in each time zone, and with the other options in the last.</summary>
    private static void InEachSetting(Action<string, JsonSerializerOptions?> run)
    {
        var (zone, culture) = (Environment.GetEnvironmentVariable("TZ"), CultureInfo.CurrentCulture);
        try
        {
            foreach (var (index, name) in Zones.Index())
            {
                Enter(name, Culture(index));
                run($"zone{index}", null);
            }

            foreach (var (index, options) in Options.Index())
            {
                run($"options{index}", options);
            }
        }
        finally
        {
            Enter(zone, culture);
        }
    }

    /// <summary>Each leaf, alone and in the chosen wrappers.</summary>
    private static (string Name, Sample Sample)[] Cases(
        string setting, JsonSerializerOptions? options, Func<int, bool> isChosen)
    {
        (string Name, Sample Sample)[] Named(string kind, Sample[] samples) =>
            [.. samples.Select((sample, index) => ($"{setting}/{kind}{index}", sample))];

        (string Name, Sample Sample)[] leaves =
        [
            .. Named("leaf", Leaves()),
            .. from leaf in Named("leaf", Leaves())
               from wrapper in Enumerable.Range(0, WrapperCount).Where(isChosen)
               select ($"{leaf.Name}/wrapper{wrapper}", leaf.Sample.Wrap(wrapper)),
        ];
        return options is null
            ? [.. leaves, .. Named("get-only", GetOnlyLeaves()), .. Named("twice", SerializedTwice())]
            : [.. leaves.Where(one => !one.Sample.IsOmittedBy(options))];
    }

    private static void Enter(string? zone, CultureInfo culture)
    {
        Environment.SetEnvironmentVariable("TZ", zone);
        TimeZoneInfo.ClearCachedData();
        CultureInfo.CurrentCulture = culture;
    }

    /// <summary>The tests run without ICU, so these are made by hand.</summary>
    private static CultureInfo Culture(int index)
    {
        var culture = (CultureInfo)CultureInfo.InvariantCulture.Clone();
        culture.NumberFormat.NumberDecimalSeparator = $"{".,٫"[index % 3]}";
        culture.NumberFormat.NegativeSign = $"{"-−"[index % 2]}";
        culture.DateTimeFormat.TimeSeparator = $"{":."[index / 2]}";
        return culture;
    }

    private static Sample[] Leaves() =>
    [
        Of(() => -1.50m), Of(() => -1e-7), Of(() => "é+<\U0001F375"), Of(() => DayOfWeek.Friday),
        Of(() => TimeSpan.FromHours(-1.5)), Of(() => (int?)null), Of(() => ("tea", 3)), Of(() => (0, 0)),
        Of(Summer.ToLocalTime, time => $"{time:O}"),
        Of(() => new DateTimeOffset(Summer).ToLocalTime(), time => $"{time:O}"),
        Of<object>(
            () => Summer.ToLocalTime(), time => $"{(time is JsonElement json ? json.GetDateTime() : time):O}"),
        Of<object>(
            () => new byte[] { 251, 0, 0 },
            bytes => bytes is byte[] own ? Convert.ToBase64String(own) : $"{bytes}"),
        Of(() => new JsonObject { ["at"] = Summer.ToLocalTime() }, node => $"{(DateTime?)node["at"]:O}"),
        Of(Once, names => string.Join(',', names)),
        Of(() => new Mail { To = Once() }, mail => string.Join(',', mail.To)),
        Of(() => "a b c d e".Split(' ').ToImmutableHashSet(StringComparer.OrdinalIgnoreCase),
            set => string.Join(',', set.Order(StringComparer.Ordinal))),
        Of(() => new Cart { Prices = [1, 2] }, cart => $"{cart.Total}"),
        Of(() => ValueTests.Account.With(7)), Of(() => new ValueTests.Line { Id = 1 }),
        Of(() => new ValueTests.Line { Note = "x" }), Of<ValueTests.Shape>(() => new ValueTests.Circle(2)),
        Of(() => new ValueTests.Basket { Items = { 1 } }, basket => $"{basket.Items.Count}"),
        Of(() => new ValueTests.Wrapped { Count = 3 }, wrapped => $"{wrapped.Count}"),
        Of(() => new ValueTests.Cached(), cached => $"{cached.Mascot}"),
        Of(() => new Job { Done = () => { } }, job => $"{job.Best}"),
        Of(() => new User { Name = "ada", Password = null }, login => $"{login.Name}"),
        Of(() => new ValueOptionTests.Search(), one => $"{one.Best} {one.Kind}"),
        Of(() => new ValueMarkTests.Timed { Timeout = TimeSpan.FromHours(1) }, one => $"{one.Timeout}"),
        Of<ValueOptionTests.IAnimal>(() => new ValueOptionTests.Dog()),
        Of(() => Once().Select(ValueOptionTests.IAnimal (_) => new ValueOptionTests.Dog()), all => $"{all.Count()}"),
        Of(Family, tree => tree.Children[0].Name),
        Of(ValueMarkTests.Settable.Filled),
        Of(() => new Exposed { Names = Once() }, one => string.Join(',', one.Names)),
        Of(() => new Sketch(), sketch => $"{sketch.Shapes[0]}"), Of(() => new Survey(), one => $"{one.Range.Min}"),
        Of(() => new Journal().With(DateTimeOffset.UnixEpoch), journal => $"{journal.Entries.Count}"),
        Of(() => new Drawing(), one => $"{one.Shape}"), Of(() => new Album(), album => $"{album.Shapes[0]}"),
        Of(() => (Summer.ToLocalTime(), (Summer.ToLocalTime(), 1)), nested => $"{nested.Item2.Item1:O}"),
        Of(() => new Holder<JsonObject> { Property = [] }, holder => $"{holder.Property}"),
        Of(() => new Holder<byte[]> { Property = [1] }, holder => $"{holder.Property[0]}"),
        Of(() => new Attachment(), one => $"{one.Data?.Length}"),
        Of(() => (new[] { new RawNumber(1), new RawNumber(2) }, 1), pair => $"{pair.Item1[1]}"),
        Of(() => (1, (new RawText("[\n  1\n]"), 2)), nested => nested.Item2.Item1.Json),
    ];

    /// <summary>The other options tell the serializer to omit their properties, or forbid populating them.</summary>
    private static Sample[] GetOnlyLeaves() =>
    [
        Of(() => new ValueMarkTests.Constructed("x"), one => one.Bound),
        Of(() => new ValueMarkTests.Guarded().With("x"), one => one.Secret),
    ];

    /// <summary>Their copies differ, so no wrapper may put them into a sequence that is enumerable once.</summary>
    private static Sample[] SerializedTwice() =>
    [
        Of(() => new Envelope<object>(new ValueOptionTests.Dog(), (1, 2)), one => $"{one.Pet}"),
        Of(() => new Envelope<Secret>(new ValueOptionTests.Dog(), new() { Text = "" }), one => $"{one.Pet}"),
    ];

    private static Tree Family()
    {
        var root = new Tree();
        root.Children.Add(new() { Name = "a", Parent = root });
        return root;
    }

    private static Sample<T> Of<T>(Func<T> create, Func<T, string>? show = null) =>
        new(create, show ?? (value => $"{value}"));

    private abstract class Sample
    {
        /// <summary>A <see cref="Tuple"/> has only read-only properties.</summary>
        public bool IsOmittedBy(JsonSerializerOptions options) =>
            options.IgnoreReadOnlyProperties && $"{this}".Contains("System.Tuple`", StringComparison.Ordinal);

        public abstract Sample Wrap(int wrapper);

        /// <returns>Null if the release does not read the value back.</returns>
        public abstract ReleasedValue? Store(Assembly library, string name, JsonSerializerOptions? options);

        /// <summary>Checks that this client reads a release's value, and finds its member in a set.</summary>
        public abstract void Read(ReleasedValue stored, JsonSerializerOptions? options);

        /// <returns>Whether the release reads the value back.</returns>
        public abstract bool Compare(Assembly library, JsonSerializerOptions? options);
    }

    /// <param name="show">The part of a value that must come back.</param>
    private sealed class Sample<T>(Func<T> create, Func<T, string> show) : Sample
    {
        public override Sample Wrap(int wrapper) => wrapper switch
        {
            0 => Of(() => new Box<T>(create()), box => show(box.Content)),
            1 => Of(() => (create(), 1), pair => show(pair.Item1)),
            2 => Of(() => new[] { create(), create() }, items => show(items[1])),
            3 => Of(() => new Dictionary<string, T> { ["+"] = create() }, map => show(map["+"])),
            4 => Of(() => new Holder<T> { Field = create() }, holder => show(holder.Field)),
            5 => Of(() => new Holder<T> { Property = create() }, holder => show(holder.Property)),
            6 => Of(() => new Holder<T>().With(create()), holder => show(holder.Private)),
            7 => Of(() => Tuple.Create(create()), tuple => show(tuple.Item1)),
            _ => Of(() => Once().Select(_ => create()), items => string.Join(';', items.Select(show))),
        };

        public override ReleasedValue? Store(Assembly library, string name, JsonSerializerOptions? options)
        {
            var old = SerializerOf(library, options);
            var stored = JsonContracts.Try<object>(() => Call(old, "Serialize", new Box<T>(create())));
            return stored is null || JsonContracts.Try(() => Show(old, stored)) != show(create())
                ? null
                : new(ReleasedBuild.Last, name, $"{(Bytes)(byte[])((dynamic)stored).ToArray()}", WriteMember(old));
        }

        public override void Read(ReleasedValue stored, JsonSerializerOptions? options)
        {
            var today = new JsonValueSerializer<Box<T>>(options);
            Assert.Equal(show(create()), show(today.Deserialize(stored.Value).Content));

            // Each process enumerates a hash set in another order, so no other process finds such a member.
            if (stored.Case is "" || !$"{this}".Contains(nameof(ImmutableHashSet), StringComparison.Ordinal))
            {
                var member = today.Json.WriteMember(new(create()), isStored: true);
                Assert.Contains(stored.Member, new[] { $"{member.Bytes}", $"{(Bytes)(member.Former ?? [])}" });
            }
        }

        public override bool Compare(Assembly library, JsonSerializerOptions? options)
        {
            var today = new JsonValueSerializer<Box<T>>(options);
            var expected = show(create());
            var written = JsonContracts.Try(() => today.Serialize(new(create())).ToArray());
            Assert.Equal(expected, written is null ? expected : show(today.Deserialize(written).Content));
            if (Store(library, name: "", options) is not { } stored)
            {
                return false;
            }

            Read(stored, options);
            var own = today.Serialize(new(create()));
            var strict = new ChangedValuePolicy(NullLogger.Instance, refuses: true);
            Assert.Null(options is null ? Record.Exception(() => today.Json.Write(new(create()), strict)) : null);
            var convert = library.GetType("Kvorum.Client.Bytes")?.GetMethod("op_Implicit", [typeof(byte[])]);
            Assert.Equal(expected, Show(SerializerOf(library, options), convert?.Invoke(null, [own.ToArray()])));
            return true;
        }

        public override string ToString() => $"{typeof(T)} in {TimeZoneInfo.Local.Id}";

        private static object SerializerOf(Assembly library, JsonSerializerOptions? options)
        {
            var type = library.GetType("Kvorum.Client.JsonValueSerializer`1")?.MakeGenericType(typeof(Box<T>));
            var serializer = type?.GetConstructor([typeof(JsonSerializerOptions)])?.Invoke([options]);
            Assert.NotNull(serializer);
            return serializer;
        }

        private static object? Call(object serializer, string method, object? argument) =>
            serializer.GetType().GetMethod(method)?.Invoke(serializer, [argument]);

        private string Show(object serializer, object? json) =>
            show(Assert.IsType<Box<T>>(Call(serializer, "Deserialize", json)).Content);

        /// <summary>A set's member may be stored with other bytes than a value.</summary>
        private string WriteMember(object serializer)
        {
            const BindingFlags Internal = BindingFlags.Instance | BindingFlags.NonPublic;
            var json = serializer.GetType().GetProperty("Json", Internal)?.GetValue(serializer);
            var write = json?.GetType().GetMethod("WriteMember");
            var optional = write?.GetParameters().Skip(2).Select(_ => Type.Missing) ?? [];
            var member = write?.Invoke(json, [new Box<T>(create()), true, .. optional]);
            var bytes = member?.GetType().GetProperty("Bytes")?.GetValue(member);
            Assert.NotNull(bytes);
            return $"{bytes}";
        }
    }

    private sealed record Envelope<T>(ValueOptionTests.IAnimal Pet, T Payload);

    private sealed class Secret
    {
        [JsonIgnore]
        public string? Text { get; init; }

        public int Length => Text!.Length; // It throws for a copy.
    }

    private sealed class Attachment
    {
        [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)]
        public byte[]? Data { get; private set; } = [];

        [JsonIgnore(Condition = JsonIgnoreCondition.WhenReading)]
        public int Size { get; private set; }
    }

    [JsonConverter(typeof(RawConverter))]
    private sealed record RawNumber(int Value);

    private sealed class RawConverter : JsonConverter<RawNumber>
    {
        public override RawNumber Read(ref Utf8JsonReader reader, Type typeToConvert, JsonSerializerOptions options) =>
            new(reader.GetInt32());

        public override void Write(Utf8JsonWriter writer, RawNumber value, JsonSerializerOptions options) =>
            writer.WriteRawValue($"{value.Value}");
    }

    [JsonConverter(typeof(RawTextConverter))]
    private sealed record RawText(string Json);

    private sealed class RawTextConverter : JsonConverter<RawText>
    {
        public override RawText Read(ref Utf8JsonReader reader, Type typeToConvert, JsonSerializerOptions options) =>
            new(JsonElement.ParseValue(ref reader).GetRawText());

        public override void Write(Utf8JsonWriter writer, RawText value, JsonSerializerOptions options) =>
            writer.WriteRawValue(value.Json);
    }

    /// <summary>A sample sets one member, and reads only that one.</summary>
    private sealed class Holder<T>
    {
        public T Field = default!;

        public T Property { get; set; } = default!;

        public T Private { get; private set; } = default!;

        public Holder<T> With(T value)
        {
            Private = value;
            return this;
        }
    }
}

[CollectionDefinition(nameof(ReleasedValueTests), DisableParallelization = true)]
public sealed class TimeZoneGroup;
