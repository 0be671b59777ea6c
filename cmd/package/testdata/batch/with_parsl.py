"""Parsl starts its workers with srun."""
import parsl
from parsl.launchers import SrunLauncher
from parsl.providers import SlurmProvider


@parsl.python_app
def describe(n):
    import os
    return n * n, os.environ["SLURM_JOB_PARTITION"]


if __name__ == "__main__":
    provider = SlurmProvider(launcher=SrunLauncher(), cmd_timeout=60)
    executor = parsl.HighThroughputExecutor(provider=provider, address="10.0.0.2", max_workers_per_node=1)
    with parsl.load(parsl.Config([executor])):
        print("parsl", *describe(7).result())
