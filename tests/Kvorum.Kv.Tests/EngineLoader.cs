namespace Kvorum.Kv.Tests;

/// <summary>Loads each row that it visits into an engine, as reading a snapshot does.</summary>
internal sealed class EngineLoader(IEngine engine) : IRowVisitor
{
    public bool Visit(in Row row)
    {
        engine.Load(row);
        return true;
    }
}
