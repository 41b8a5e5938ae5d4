using System.Text;
using System.Text.Json;
using Kvorum.Kv;
using Kvorum.Server.Api.Rest;
using Kvorum.Server.Http;

namespace Kvorum.Fuzz;

/// <summary>Transactions of the HTTP interface, from JSON to a command.</summary>
internal sealed class RestTransactionTarget : FuzzTarget
{
    public override int MemoryPerByteMax => 2_048;

    public override IEnumerable<byte[]> Seeds()
    {
        yield return Encoding.UTF8.GetBytes(
            """
            {"compare":[{"key":"a","target":"value","operator":"=","value":"1"},
            {"key":"b","target":"version","operator":">","value":2}],
            "then":[{"put":{"key":"a","value":{"base64":"AA=="}}},{"delete":{"prefix":"b"}}],
            "else":[{"get":{"key":"a"}}]}
            """);
    }

    public override string Read(byte[] input)
    {
        Txn txn;
        try
        {
            using var document = JsonInput.Parse(input);
            txn = TxnJsonReader.ForRoute(Txn.OperationsMax).Read(document.RootElement);
        }
        catch (JsonException)
        {
            return "no JSON";
        }
        catch (ProblemException refusal)
        {
            return refusal.Message;
        }

        return $"{txn.Compares.Count > 0}, {txn.Then.Count > 0}, {txn.Else.Count > 0}";
    }
}
