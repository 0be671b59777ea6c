package main

import (
	"os"
	"strings"
	"testing"

	"github.com/troupe-project/troupe/isolation/host/hosttest"
)

// `.ci/setup --release` installs these programs.
const openMPI, batchtoolsRoot = "/usr/local/lib/troupe-openmpi", "/usr/local/lib/troupe-batchtools"

// Open MPI names its folders in /tmp after process IDs, and batchtools asks for states that no job has.
func TestBatchWithOpenMPIAndR(t *testing.T) {
	hosttest.Slow(t, "batch")
	if _, err := os.Stat(batchtoolsRoot); err != nil {
		hosttest.Need(t, "the programs of `.ci/setup --release`")
	}
	home := t.TempDir()
	if err := os.CopyFS(home, os.DirFS("testdata/batch")); err != nil {
		t.Fatal(err)
	}
	s := newSite(t)
	s.Share(home, "/home/ada")
	s.Share(openMPI, openMPI)
	s.Share(batchtoolsRoot, batchtoolsRoot)
	first, second := s.addHost(), s.addHost()
	for _, h := range s.hosts {
		h.MustRun(`useradd --uid=2000 --shell=/bin/bash ada
			printf '127.0.0.1 localhost\n10.0.0.1 host1\n10.0.0.2 host2\n' > /etc/hosts
			echo 'resources: cpus:10;mem:8192' >> /etc/troupe/agent.yaml
			root=` + batchtoolsRoot + `
			for path in /usr/lib/R /usr/share/R /usr/bin/R /usr/bin/Rscript; do ln -s $root$path $path; done
			cp -r $root/etc/R /etc; cp /usr/lib/R/etc/Renviron.ucf /etc/R/Renviron
			ls -d $root/lib/*-gnu $root/usr/lib/*-gnu/{,blas,lapack} > /etc/ld.so.conf.d/zz-r.conf; ldconfig -X`)
	}
	first.MustRun("systemctl enable --now troupe-master troupe-agent troupe-batch")
	first.Await("troupe batch list")
	second.MustRun(first.MustRun("troupe invite"))
	first.Await(`troupe agents -o json | jq -e 'map(select(.active)) | length == 2' && troupe batch list`)
	first.MustRun(`echo 'PATH=` + openMPI + `/bin:$PATH; eval "$(troupe batch env)"' > /home/ada/.profile; chown -R ada: /home/ada`)
	first.MustRun("su - ada <<'END'\n" + first.MustRun("troupe invite --client=ada --deployer=/lab --user=ada") + "\nEND")
	first.Await("su - ada -c squeue")

	// Ten jobs fit at a time. Each has a rank on both hosts, and the first ten start mpirun together.
	first.MustRun(`cat > /home/ada/mpi.sh <<'END'
#!/bin/sh
#SBATCH --nodes=2 --array=1-20 --output=mpi-%a.out --no-requeue
touch ready-$SLURM_ARRAY_TASK_ID
until [ $(ls ready-* | wc -l) -ge 10 ]; do sleep 0.5; done
UCX_NET_DEVICES=eth0 mpirun --bind-to none python with_mpi.py
END`)
	first.runTool("sbatch --wait mpi.sh && cat mpi-*.out", strings.Repeat("host1 host2 sum 1\n", 20))
	first.MustRun(`(echo '#!/bin/sh'; seq -f '# "%060g"' 31000; echo 'id -un') > /home/ada/large.sh`)
	first.runTool("sbatch --wait --output=large.out large.sh && cat large.out", "ada")
	first.runTool("Rscript with_batchtools.R", "squares 1 4 9 16 25")
}
