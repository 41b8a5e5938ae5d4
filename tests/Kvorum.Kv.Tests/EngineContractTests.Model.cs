namespace Kvorum.Kv.Tests;

public abstract partial class EngineContractTests
{
    public static TheoryData<int> ModelSeeds => TestSupport.Campaign.IsLong ? [1, 2, 3, 4, 5, 6] : [2, 3, 4];

    [Theory]
    [MemberData(nameof(ModelSeeds))]
    public void Agrees_with_a_simple_model_over_random_operations(int seed)
    {
        var engine = Open();
        engine.UseClusterVersion(seed > 2 ? ClusterVersion.Latest : ClusterVersion.Initial);
        new EngineModelRun(engine, seed).Play();
    }
}
