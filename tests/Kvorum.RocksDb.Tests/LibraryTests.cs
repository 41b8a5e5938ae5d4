using System.Runtime.InteropServices;

namespace Kvorum.RocksDb.Tests;

public sealed class LibraryTests
{
    [Fact]
    public void A_library_is_refused_if_it_lacks_a_function_that_the_engine_calls()
    {
        Assert.StartsWith("rocksdb_", RocksLibrary.FunctionMissingFrom(NativeLibrary.GetMainProgramHandle()));
        Assert.Null(RocksLibrary.Missing);
    }

    /// <summary>
    /// RocksDB writes this report to a C++ stream. Without <see cref="CppRuntime"/>, that fails under the apphost.
    /// </summary>
    [Fact]
    public void The_library_can_format_numbers() => Assert.Equal(0, PerfCounters.Sum("number_async_seek"));
}
