using System.Collections.Immutable;
using System.Text.Json;
using System.Text.Json.Serialization;
using static Kvorum.Client.Tests.ValueEffectTests;

namespace Kvorum.Client.Tests;

/// <summary>Unions and closed hierarchies come back equal, or are refused with a remedy that works.</summary>
public sealed partial class UnionValueTests
{
    [Fact]
    public void A_stack_in_a_union_is_refused_wherever_the_union_is()
    {
        Undo undo = ImmutableStack.Create(1, 2, 3);

        Assert.Contains("another order", Refusal(undo));
        Assert.Contains("Box.Content at $.content[0]", Refusal(new Box<Undo>(undo)));
        Assert.Contains("another order", Refusal<Undo[]>(["none", undo]));
        Assert.Contains("another order", Refusal((1, (Undo?)undo)));
        Assert.Contains("Box.Content", Refusal(new Box<Nested>(new Nested(undo))));
        Assert.Throws<ArgumentException>(() => new JsonValueSerializer<Undo>(Unions.Default.Undo).Serialize(undo));
        Assert.Equal("none", Copy<Undo>("none").Value);
    }

    [Fact]
    public void A_changed_member_of_a_case_is_named() =>
        Assert.Contains("Wallet.Balance", Refusal<Payment>(new ChangedValueTests.Wallet().Deposit(1)));

    [Fact]
    public void An_ambiguous_union_is_refused_with_its_remedy()
    {
        var flag = Refusal(new Box<Flag>("on"));
        Assert.Contains("Box.Content at $.content", flag);
        Assert.Contains("[JsonNumberHandling(JsonNumberHandling.Strict)]", flag);
        Assert.Equal("on", Copy<StrictFlag>("on").Value);

        Assert.Contains("typeof(JsonUnionTypeStructuralClassifier)", Refusal<Pet>(new Cat(9)));
        Assert.Equal(new Cat(9), Copy<ClassifiedPet>(new Cat(9)).Value);
    }

    [Fact]
    public void A_closed_hierarchy_is_refused_with_its_remedy()
    {
        const string Remedy = "[JsonPolymorphic(InferClosedTypePolymorphism = true)] to Shape";

        Assert.Contains(Remedy, Refusal<Shape>(new Circle(2)));
        Assert.Contains(Remedy, Refusal((1, (Shape)new Circle(2))));
        Assert.Contains(Remedy, Refusal(new Box<Shape[]>([new Circle(2)])));
        Assert.Contains("Box.Content at $.content", Refusal(new Box<Shape>(new Circle(2))));
        Assert.Equal(new Square(2), Copy<InferredShape>(new Square(2)));
    }

    private static string Refusal<T>(T value)
        where T : notnull =>
        Assert.Throws<ArgumentException>(() => new JsonValueSerializer<T>().Serialize(value)).Message;

    private static T Copy<T>(T value)
        where T : notnull => new JsonValueSerializer<T>().Deserialize(new JsonValueSerializer<T>().Serialize(value));

    internal union Undo(ImmutableStack<int>, string);

    internal union Nested(Undo, bool);

    internal union Payment(ChangedValueTests.Wallet, string);

    internal union Flag(bool, int, string);

    [JsonNumberHandling(JsonNumberHandling.Strict)]
    internal union StrictFlag(bool, int, string);

    internal union Pet(Cat, Dog);

    [JsonUnion(TypeClassifier = typeof(JsonUnionTypeStructuralClassifier))]
    internal union ClassifiedPet(Cat, Dog);

    internal sealed record Cat(int Lives);

    internal sealed record Dog(string Breed);

    internal closed record Shape;

    internal sealed record Circle(int Radius) : Shape;

    [JsonPolymorphic(InferClosedTypePolymorphism = true)]
    internal closed record InferredShape;

    internal sealed record Square(int Side) : InferredShape;

    [JsonSourceGenerationOptions(JsonSerializerDefaults.Web)]
    [JsonSerializable(typeof(Undo))]
    internal sealed partial class Unions : JsonSerializerContext;
}
