using System.Text;
using System.Text.Unicode;
using Kvorum.Commands;
using Kvorum.Commands.Transactions;

namespace Kvorum.Fuzz;

/// <summary>The JSON input of <c>kvorum txn</c>. Every refusal must have a position in the input.</summary>
internal sealed class CommandTransactionTarget : FuzzTarget
{
    public override int MemoryPerByteMax => 2_048;

    public override IEnumerable<byte[]> Seeds()
    {
        yield return Encoding.UTF8.GetBytes(
            """
            {"compare":[{"key":"a","target":"lease","operator":"=","value":"1f"}], // A comment.
            "then":[{"put":{"key":"a","value":{"base64":"AA=="},"lease":"1f"}},{"delete":{"prefix":""}},],
            "else":[{"get":{"key":"\u00fc","limit":2,"keysOnly":true}}]}
            """);
    }

    public override string Read(byte[] input)
    {
        try
        {
            // The command checks or decodes its input first.
            return Utf8.IsValid(input) && TxnJson.Read(input) is { } plan
                ? $"{plan.If.Count > 0}, {plan.Then.Count > 0}, {plan.Else.Count > 0}"
                : "no UTF-8";
        }
        catch (UsageException refusal)
        {
            return refusal.Message;
        }
    }
}
