// Inserts each number that the test sends, and responds with "ok" after the commit, or with the error. Queries have no timeout, so only a
// reset ends a connection to a lost primary.
const {Pool} = require('pg');

process.env.PGPASSWORD = require('fs').readFileSync('/run/secrets/password', 'utf8').trim();
const pool = new Pool({connectionString: process.env.DATABASE_URL, connectionTimeoutMillis: 3000});
pool.on('error', (error) => console.log('idle connection:', error.message));

const test = require('net').connect(8001, '10.0.0.254');
require('readline').createInterface({input: test}).on('line', async (number) => {
  const result = await pool.query('INSERT INTO rows VALUES ($1)', [number]).then(() => 'ok', (error) => JSON.stringify(error.message));
  test.write(result + '\n');
});
