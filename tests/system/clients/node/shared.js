export const START_MS = 1_700_000_000_000
export const MANY = 200

export function check (holds, what) {
  if (!holds) throw new Error(`It does not hold that ${what}`)
}

export async function eventually (what, holds) {
  const deadline = Date.now() + 30_000
  while (!await holds()) {
    check(Date.now() < deadline, what)
    await new Promise(resolve => setTimeout(resolve, 50))
  }
}
