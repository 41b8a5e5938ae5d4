using System.Text.RegularExpressions;

namespace Kvorum.Package.Tests;

/// <summary>Values of generated types come back equal, or are refused, in a program that sets PublishAot.</summary>
[Collection(PackageCollection.Name)]
public sealed class AotValueTests(PackageFeed feed)
{
    /// <summary>Type N holds a T. Each has its declaration, a value made of V, and the way back to V.</summary>
    private static readonly Shape[] Kept =
    [
        new("record N(T A);", "new N(V)", ".A"),
        new("record struct N(T A, int B);", "new N(V, 2)", ".A"),
        new("class N { public T A; }", "new N { A = V }", ".A"),
        new("struct N { public T A; }", "new N { A = V }", ".A"),
        new("class N { public (T, int) A { get; set; } }", "new N { A = (V, 1) }", ".A.Item1"),
        new("class N { public T A { get; private set; } public N Of(T a) { A = a; return this; } }",
            "new N().Of(V)", ".A"),
        new("class N(T a) { public T A { get; } = a; }", "new N(V)", ".A"),
        new("record N(Dictionary<string, T[]> A);", "new N(new() { [\"k\"] = [V] })", ".A[\"k\"][0]"),
        new("[JsonDerivedType(typeof(Nd), 1)] record N { public T B() => ((Nd)this).A; } record Nd(T A) : N;",
            "(N)new Nd(V)", ".B()"),
    ];

    private static readonly Shape[] Lossy =
    [
        new("class N { public List<T> A { get; } = []; }", "new N { A = { V } }", ".A[0]"),
        new("record N { public T B() => ((Nd)this).A; } record Nd(T A) : N;", "(N)new Nd(V)", ".B()"),
        new("class N { T _a; public T A() => _a; public N Of(T a) { _a = a; return this; } }", "new N().Of(V)", ".A()"),
        new("struct N(T a) { public T A { get; } = a; }", "new N(V)", ".A"),
        new("class N { T _b; public int C { get; set; } public T A => _b; public N Of(T a) { _b = a; return this; } }",
            "new N().Of(V)", ".A"),
    ];

    /// <summary>The build has the feature switches of native AOT, but keeps all metadata.</summary>
    [Fact]
    [Trait("Campaign", "sample")]
    public async Task Values_come_back_or_are_refused_without_reflection_based_serialization()
    {
        var folder = feed.NewFolder("aot");
        var cases = Cases().ToArray();
        var code = cases.Select((one, number) => Generate(one.Layers, number)).ToArray();
        await File.WriteAllTextAsync($"{folder}/Program.cs", $$"""
            using System.Text.Json.Serialization;
            using System.Text.Json.Serialization.Metadata;
            using Kvorum.Client;

            Console.WriteLine(System.Text.Json.JsonSerializer.IsReflectionEnabledByDefault);
            {{string.Join('\n', code.Select(one => one.Check))}}

            static void Check<T>(T value, JsonTypeInfo<T> type, Func<T, int> read)
            {
                var serializer = new JsonValueSerializer<T>(type);
                try { Console.WriteLine(read(serializer.Deserialize(serializer.Serialize(value)))); }
                catch (ArgumentException e) when (e.Message.Contains("not stored")) { Console.WriteLine("refused"); }
            }

            {{string.Concat(code.Select(one => one.Declarations))}}
            {{string.Concat(code.Select((_, number) => $"[JsonSerializable(typeof(C{number}x1))]"))}}
            partial class Json : JsonSerializerContext;
            """);
        await File.WriteAllTextAsync($"{folder}/values.csproj", $"""
            <Project Sdk="Microsoft.NET.Sdk">
              <PropertyGroup>
                <TargetFramework>net11.0</TargetFramework>
                <OutputType>Exe</OutputType>
                <ImplicitUsings>enable</ImplicitUsings>
                <InvariantGlobalization>true</InvariantGlobalization>
                <PublishAot>true</PublishAot>
              </PropertyGroup>
              <ItemGroup><PackageReference Include="Kvorum.Client" Version="{feed.Version}" /></ItemGroup>
            </Project>
            """);
        await Tool.DotnetAsync(folder, "build", "-o", "out", "-p:RunAnalyzers=false", Tool.CompilerServer);

        Assert.Equal(
            cases.Select(one => one.IsKept ? "7" : "refused").Prepend("False"),
            (await Tool.RunAsync($"{folder}/out/values", folder)).Trim().Split('\n'));
    }

    /// <summary>Every shape around a number, inside the next shape.</summary>
    private static IEnumerable<(Shape[] Layers, bool IsKept)> Cases() =>
        from inner in Kept.Concat(Lossy).Index()
        let outer = Kept[(inner.Index + 1) % Kept.Length]
        select (new[] { inner.Item, outer }, Kept.Contains(inner.Item));

    private static (string Declarations, string Check) Generate(Shape[] layers, int number)
    {
        var (type, value, path, declarations) = ("int", "7", "", "");
        foreach (var (depth, layer) in layers.Index())
        {
            var name = $"C{number}x{depth}";
            string Fill(string text) => Regex.Replace(text, @"\bN(?=d?\b)|\b[TV]\b", word =>
                word.Value switch { "N" => name, "T" => type, _ => value });
            (declarations, value) = ($"{declarations}{Fill(layer.Declaration)}\n", Fill(layer.Value));
            (type, path) = (name, layer.Path + path);
        }

        return (declarations, $"Check({value}, Json.Default.{type}, copy => copy{path});");
    }

    private sealed record Shape(string Declaration, string Value, string Path);
}
